using System.Text.Json;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Assessment;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>GET /state</c>: the replicated state under the names of Patroni's keys, plus lifecycle, revision and peers.</summary>
internal static class StateDocument
{
    /// <summary>The state, with this node's view of the remote primary of a standby cluster.</summary>
    public static StateResponse Build(ClusterState state, SiteView? site = null, bool isProven = false) => new(
        Initialize: state.SystemIdentifier == 0 ? null : state.SystemIdentifier.ToString(),
        Leader: state.Leader?.Value,
        Status: new(
            Optime: StateReadings.LeaderLsn(state).Value,
            Slots: SlotPositions.OfCluster(state).ToDictionary(static slot => slot.Name, static slot => slot.Position.Value),
            RetainSlots: SlotPositions.Retained(state)),
        Members: state.Members.Values.ToDictionary(static member => member.Name.Value, member => MemberKeyDocument.Build(state, member)),
        Config: ApiJson.ParseTree(isProven ? state.Config.Json : SettingMask.OfJson(state.Config.Json)),
        ConfigVersion: state.Config.Version,
        Failover: state.Handover is { } request ? Failover(request) : null,
        Sync: Sync(state.Sync),
        SyncSet: JsonSerializer.SerializeToElement(state.Sync, StateJson.Default.SyncState),
        History: HistoryDocument.Build(state),
        Failsafe: state.FailsafeTopology.IsEmpty ? null : Failsafe(state),
        Lifecycle: JsonSerializer.SerializeToElement(state.Leadership, StateJson.Told.Leadership),
        Generation: state.Generation,
        FeatureLevel: state.FeatureLevel,
        Revision: state.AppliedIndex,
        Peers: state.Peers.Values.ToDictionary(static peer => peer.Name.Value, static peer => new PeerInfo(
            peer.RaftAddress, peer.ApiUrl, peer.Kind == PeerKind.Witness ? "witness" : "data", Omitted.IfTrue(!peer.IsNonVoter))),
        StandbyCluster: state.Settings.Remote is { } remote
            ? new(remote.Host, remote.SlotName, site?.Receiver, site?.LagBytes is null ? null : site.Timeline.Value, site?.LagBytes)
            : null,
        Operation: state.Operation is { } operation
            ? JsonSerializer.SerializeToElement(isProven ? operation with { By = null } : PublicRecords.Of(operation), StateJson.Default.Operation)
            : null,
        Upgrade: state.Upgrade is { } upgrade ? JsonSerializer.SerializeToElement(upgrade, StateJson.Default.MajorUpgrade) : null,
        Proxies: state.Proxies?.Select(proxy => Proxy(state, proxy)).ToList());

    public static IReadOnlyDictionary<string, string> Failsafe(ClusterState state) =>
        state.FailsafeTopology.ToDictionary(static entry => entry.Key.Value, static entry => entry.Value);

    private static ProxyInfo Proxy(ClusterState state, ProxyHost proxy) => new(
        proxy.Address, proxy.Endpoint, proxy.Port, PathConditions.StateOf(state, proxy),
        [.. ProxyRules.MissingIn(state, proxy).Select(static name => name.Value)], proxy.PoolerPort == 0 ? null : proxy.PoolerPort);

    private static FailoverKey Failover(HandoverRequest request) => new(
        Kind: request.Kind == HandoverKind.Switchover ? "switchover" : "failover",
        Leader: request.Leader?.Value,
        Member: request.Candidate?.Value,
        ScheduledAt: request.ScheduledAtText,
        Request: request.RequestIndex);

    private static SyncKey Sync(SyncState sync) => new(
        Leader: sync.Leader?.Value,
        SyncStandby: sync.Standbys.IsEmpty ? null : string.Join(',', sync.Standbys.Select(static member => member.Node.Value)),
        Quorum: sync.Quorum,
        Version: sync.Version);
}
