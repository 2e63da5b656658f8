using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Reasons;

namespace Patroni.Raft.StateMachine.State;

/// <summary>Source-generated JSON of the replicated state and its events (snapshots, <c>GET /events</c>).</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    DefaultIgnoreCondition = JsonIgnoreCondition.Never,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    UseStringEnumConverter = true)]
[JsonSerializable(typeof(ClusterState))]
[JsonSerializable(typeof(EventRecord))]
[JsonSerializable(typeof(ClusterEvent))]
[JsonSerializable(typeof(Outcome))]
[JsonSerializable(typeof(ImmutableArray<MemberProblem>))]
public sealed partial class StateJson : JsonSerializerContext
{
    /// <summary>The same for people and their programs: reasons are sentences, as this version says them.</summary>
    public static StateJson Told => told ??= new(new JsonSerializerOptions(Default.Options) { Converters = { new ToldGroundsConverter() } });

    private static StateJson? told;
}
