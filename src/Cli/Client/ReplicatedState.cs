using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Client;

/// <summary>The replicated state and its events, read back from a node's API.</summary>
public static class ReplicatedState
{
    /// <summary>The snapshot format, but unknown keys of a newer agent are ignored.</summary>
    internal static StateJson Json { get; } = new(
        new JsonSerializerOptions(StateJson.Default.Options) { UnmappedMemberHandling = JsonUnmappedMemberHandling.Skip });

    /// <summary>The parts of <c>GET /state</c> that explanations need, in the core's own types.</summary>
    /// <exception cref="CliException">The answer is none of this product, or of another version.</exception>
    public static ClusterState Parse(string json)
    {
        if (ApiJson.Read<StateResponse>(json) is not
            { Lifecycle: { } lifecycle, Config: { } config, SyncSet: { } sync, Members: { } members, Peers: { } peers } state)
            throw CannotParse("/state");
        try
        {
            return new()
            {
                Leadership = lifecycle.Deserialize(Json.Leadership)!,
                SystemIdentifier = ulong.TryParse(state.Initialize, out ulong identifier) ? identifier : 0,
                Generation = state.Generation,
                FeatureLevel = state.FeatureLevel,
                AppliedIndex = state.Revision,
                Config = new(SettingJson.Write(config), state.ConfigVersion),
                Sync = sync.Deserialize(Json.SyncState)!,
                Operations = state.Operation?.Deserialize(Json.Operation) is { } running ? [running] : null,
                Upgrade = state.Upgrade?.Deserialize(Json.MajorUpgrade),
                Handover = state.Failover is { } request ? Handover(request) : null,
                Members = members.Values.Select(key => Member(key, state.FeatureLevel))
                    .ToImmutableSortedDictionary(static member => member.Name, static member => member),
                Peers = peers.Select(static peer => Peer(peer.Key, peer.Value))
                    .ToImmutableSortedDictionary(static peer => peer.Name, static peer => peer),
            };
        }
        catch (Exception error) when (IsMalformed(error))
        {
            throw CannotParse("/state");
        }
    }

    /// <summary>The events of an answer of <c>GET /events</c>, oldest first, and the id of the newest event of all.</summary>
    /// <exception cref="CliException">The answer is none of this product, or of another version.</exception>
    public static (ImmutableArray<EventRecord> Events, long LastId) ParseEvents(string json)
    {
        var response = ApiJson.Read<EventsResponse>(json) ?? throw CannotParse("/events");
        try
        {
            return ([.. response.Events.Select(static record => record.Deserialize(Json.EventRecord)!)], response.LastId);
        }
        catch (Exception error) when (IsMalformed(error))
        {
            throw CannotParse("/events");
        }
    }

    private static bool IsMalformed(Exception error) =>
        error is JsonException or InvalidOperationException or NotSupportedException or FormatException;

    private static CliException CannotParse(string path) => new($"Cannot parse the node's response to GET {path}. {RequestFailure.VersionAdvice}");

    private static Member Member(MemberKey key, int featureLevel) =>
        key.Raft?.Deserialize(Json.At(featureLevel).Member) ?? throw new JsonException();

    private static Peer Peer(string name, PeerInfo peer) =>
        new(new(name), peer.RaftAddress, peer.ApiUrl, peer.Kind == "witness" ? PeerKind.Witness : PeerKind.Data) { IsNonVoter = peer.Voter == false };

    private static HandoverRequest Handover(FailoverKey request) => new(
        request.Kind == "failover" ? HandoverKind.Failover : HandoverKind.Switchover,
        Node(request.Leader),
        Node(request.Member),
        request.ScheduledAt is { } at ? DateTimeOffset.Parse(at, CultureInfo.InvariantCulture).ToUnixTimeMilliseconds() : null,
        request.ScheduledAt,
        request.Request);

    private static NodeName? Node(string? name) => name is null ? null : new NodeName(name);
}
