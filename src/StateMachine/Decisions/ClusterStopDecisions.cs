using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// Stops PostgreSQL on all members for <c>stop-cluster</c>. The leader stops first, so that the standbys receive all WAL. It then
/// parks its lease, so the agents can stop and start in any order, and the same primary starts again in place. If the leader
/// fails before that, the usual failover takes place, and the new leader stops. If it fails later, the failover follows
/// <see cref="LeaderLease.ReturnMs"/> after <c>start-cluster</c>.
/// </summary>
internal static class ClusterStopDecisions
{
    private const string Reason = "the cluster was stopped with stop-cluster", Next = "to start it again, run: patroni-raft start-cluster";

    /// <summary>Whether this member is the stopped leader of a stopped cluster, whose lease must not expire.</summary>
    internal static bool KeepsLease(NodeView view) =>
        view is { Server: ServerStopped, State: { Settings.ClusterStopped: true, Leadership: Led led } } && led.Lease.Holder == view.Self;

    internal static Decision? WhenStopped(NodeView view)
    {
        if (view.State is not { Settings.ClusterStopped: true, Leadership: Led { Lease: var lease } }
            || lease.Epoch.Generation != view.State.Generation) return null;
        if (view.Request.Kind != NodeRequest.None)
            return Decision.Do(NodeRule.OperatorFenceRefused, $"{Reason}; {Next}", new RefuseRequest($"{Reason}; {Next}"));
        if (view.Server is ServerStopped) return Decision.Wait(NodeRule.OperatorClusterStopped, $"{Reason}; {Next}");
        bool isLeader = lease.Holder == view.Self;
        bool hasLeaderStopped = lease.IsParked || (lease.Unbounded
            && view.State.Members.GetValueOrDefault(lease.Holder)?.Report.State
                is not (PostgresState.Running or PostgresState.Stopping));
        return isLeader || hasLeaderStopped
            ? Decision.Do(NodeRule.OperatorFence, $"{Reason}; stopping PostgreSQL", new RunAction(new StopAction(isLeader)))
            : Decision.Wait(NodeRule.OperatorClusterStopped, $"{Reason}; waiting for {lease.Holder} to stop first");
    }
}
