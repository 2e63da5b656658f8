using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Primary;

/// <summary>Restarts or fences a primary that runs but does not serve clients.</summary>
internal static class StallDecisions
{
    /// <summary>A process that hangs in the kernel can survive the fence. The lease then has to expire.</summary>
    internal static bool IsFencedForStall(NodeView view) => view.Memory.Stall.Cause != StallCause.CrashLoop && StallRules.FailsOver(view);

    internal static Decision? WhenStalled(NodeView view)
    {
        if (view.State.Leadership is not Led led || !StallRules.IsEstablished(view)) return null;
        string reason = StallRules.Describe(view);
        // The data and the host are sound, so the shutdown is completed and PostgreSQL is restarted in place.
        if (view.Memory.Stall.Cause == StallCause.ShuttingDown && !StallRules.FailsOver(view))
        {
            return view.Server is ServerStopped || StallLimits.WhyNothingIsDone(view.Observed) is not null
                ? null
                : Decision.Do(NodeRule.StallShutdown, $"{reason}; terminating the remaining sessions and restarting PostgreSQL", new RequestFastShutdown());
        }
        if (StallRules.IsOnlyCopyHung(view) && view.Server is not ServerStopped)
            return Decision.Do(NodeRule.StallRestart, $"{reason}; killing and restarting PostgreSQL, because no standby can be elected", new Fence());
        if (!StallRules.FailsOver(view)) return null;
        if (view.Server is ServerStopped) return LeaseDecisions.Release(view, led.Lease, VacancyReason.Stalled, reason);
        // A clean stop sends the last WAL to the standbys, but it would hang with any other cause.
        return view is { Memory.Stall.Cause: StallCause.CrashLoop, Server: PrimaryServer }
            ? Decision.Do(NodeRule.StallStop, $"{reason}; stopping PostgreSQL so that a standby can take over", new RunAction(new StopAction(false)))
            : Decision.Do(NodeRule.StallFence, $"{reason}; killing PostgreSQL so that a standby can take over", new Fence());
    }

    /// <summary>Whether the primary was fenced for an operator's failover, or crashed before it. A clean stop that failed is another matter.</summary>
    internal static bool IsDownForFailover(NodeView view, HandoverRequest request) =>
        request.Kind == HandoverKind.Failover && !RetryRules.FailedHere(view, ActionKind.Stop);

    /// <summary>An operator's failover does not wait for the end of crash recovery.</summary>
    internal static Decision? FailOverFromStart(NodeView view) =>
        view is { Server: ServerStarting { IsStopping: false }, StateIsCurrent: true, State: { Leadership: Led led, Handover: { } request } }
        && led.Lease.Holder == view.Self && request.IsDue(view.UnixNowMs) && FenceForFailover(view, request) is { } fence
            ? SwitchoverDecisions.CancelAgain(view, request)
                ?? (view.Observed.Action.Running is null ? fence : fence with { Effects = [new CancelAction(), .. fence.Effects] })
            : null;

    /// <summary>An operator's failover must work when a clean stop cannot: the primary hangs, or the candidate cannot connect to the primary.</summary>
    internal static Decision? FenceForFailover(NodeView view, HandoverRequest request)
    {
        if (request.Kind != HandoverKind.Failover
            || Takeover.CandidateFor(view.State, request) is not { } candidate) return null;
        string? why = view.Memory.Stall.Cause is StallCause.NotAccepting or StallCause.WalStuck || StallRules.Hangs(view) ? StallRules.Describe(view)
            : view.Server is ServerUnresponsive ? HungServer.HungReason
            : view.Server is ServerStarting ? "PostgreSQL does not accept connections"
            : view.State.Members[candidate].Report.CannotReachLeader ? $"{candidate} cannot connect to the primary"
            : null;
        return why is null ? null : Decision.Do(NodeRule.FailoverFence, $"failing over to {candidate}: {why}, so the primary is killed", new Fence());
    }
}
