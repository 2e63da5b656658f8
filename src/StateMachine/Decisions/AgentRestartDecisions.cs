using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// Restarts the agent while PostgreSQL keeps running. The leader first gets a lease that covers the restart. That is an ordinary
/// renewal with a longer ttl, so the guard still fences if no agent returns. The next agent's first renewal shortens the lease again.
/// </summary>
public static class AgentRestartDecisions
{
    /// <summary>Why the cluster needs its agents at present, or null.</summary>
    public static string? WhyNotNow(ClusterState state, long unixNowMs) =>
        state.Leadership is not Led ? "the cluster has no leader"
        : state.Handover?.IsDue(unixNowMs) == true ? "a switchover is in progress"
        : ClientWatch.IsOver(state)
            ? $"the poolers {string.Join(", ", state.HeldClients!.Poolers)} have not resumed after the last switchover; "
                + "remove a lost pooler with 'patroni-raft proxy remove ADDRESS', or from pooler.hosts"
        : state.HeldClients is not null ? "a switchover is in progress"
        : state.HoldsPrimary ? "a major upgrade is in progress"
        : null;

    /// <summary>The ttl of the next renewal.</summary>
    internal static long TtlMs(NodeView view) => view.State.Settings.TtlMs + (IsDue(view) ? view.Observed.Agent.RestartMs ?? 0 : 0);

    internal static Decision? Restart(NodeView view)
    {
        if (!IsDue(view)) return null;
        bool isCovered = view.State.Leader != view.Self || view.Lease is { Unbounded: true }
            || (view.State.Lease!.TtlMs == TtlMs(view) && view.Memory.Lease.Keeper.RenewedEpoch == view.Lease?.Epoch
                && view.Lease.FenceStartMs - view.NowMs > view.Observed.Agent.RestartMs * 0.9);
        return isCovered
            ? Decision.Do(NodeRule.ShutdownRestart, "restarting the agent; PostgreSQL keeps running", new RestartAgent())
            : Decision.Wait(NodeRule.ShutdownRestart, "waiting for the Raft group to extend the lease for the restart of the agent");
    }

    /// <summary>A leader whose PostgreSQL is in trouble must not put off its own failover.</summary>
    private static bool IsDue(NodeView view) =>
        view is { Observed.Agent: { RestartMs: not null, ShutdownRequested: false }, IsBusy: false, Observed.Upgrade.Running: null }
        && view.Request.Kind == NodeRequest.None && WhyNotNow(view.State, view.UnixNowMs) is null
        && (view.State.Leader != view.Self
            || view is { Server: PrimaryServer or StandbyServer, Memory: { Stall.Cause: StallCause.None, Disks.IsTroubled: false } });
}
