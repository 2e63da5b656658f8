using System.Text.Json.Serialization;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>JSON of the parameters of all kinds. The CLI writes them, and the planners read them.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(RollingRestartParameters))]
[JsonSerializable(typeof(ReinitParameters))]
[JsonSerializable(typeof(RestoreReplicasParameters))]
[JsonSerializable(typeof(DemotionParameters))]
[JsonSerializable(typeof(PromotionParameters))]
public sealed partial class OperationParameters : JsonSerializerContext;
