using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Decisions;

/// <content>A primary that runs but does not serve its clients is replaced.</content>
public static partial class NodeDecisions
{
    /// <summary>A process that hangs in the kernel can survive the fence. The lease then has to expire.</summary>
    private static bool IsFencedForStall(NodeView view) => view.Stall.Cause != StallCause.CrashLoop && StallRules.FailsOver(view);

    private static Decision? WhenStalled(NodeView view)
    {
        if (view.State.Leadership is not Led led || !StallRules.IsEstablished(view)) return null;
        string reason = StallRules.Describe(view);
        // The data and the host are sound, so the shutdown is completed and PostgreSQL is restarted in place.
        if (view.Stall.Cause == StallCause.ShuttingDown && !StallRules.FailsOver(view))
        {
            return view.Server is ServerStopped || StallRules.WhyNothingIsDone(view) is not null
                ? null
                : Decision.Do(NodeRule.StallShutdown, $"{reason}; terminating the remaining sessions and restarting PostgreSQL", new RequestFastShutdown());
        }
        if (StallRules.IsOnlyCopyHung(view) && view.Server is not ServerStopped)
            return Decision.Do(NodeRule.StallRestart, $"{reason}; killing and restarting PostgreSQL, because no standby can be elected", new Fence());
        if (!StallRules.FailsOver(view)) return null;
        if (view.Server is ServerStopped) return Release(view, led.Lease, VacancyReason.Stalled, reason);
        // A clean stop sends the last WAL to the standbys, but it would hang with any other cause.
        return view is { Stall.Cause: StallCause.CrashLoop, Server: PrimaryServer }
            ? Decision.Do(NodeRule.StallStop, $"{reason}; stopping PostgreSQL so that a standby can take over", new RunAction(new StopAction(false)))
            : Decision.Do(NodeRule.StallFence, $"{reason}; killing PostgreSQL so that a standby can take over", new Fence());
    }

    /// <summary>A member whose standby leader is cut off from the remote primary finds out whether it is cut off too.</summary>
    private static Decision AlsoTryRemote(NodeView view, Decision decision) =>
        decision.Effects.IsEmpty && RemoteOutage.IsLeaderCutOff(view.State)
        && !(view.Remote is { } seen && seen.IsCurrent(view.State, view.NowMs) && view.NowMs - seen.SeenMs < RemoteLookMs)
            ? decision with { Effects = [new LookAtRemote()] }
            : decision;

    private static string CutOffAlone(NodeView view, RemoteOutage outage) =>
        $"{view.Self} cannot connect to the remote primary, but {outage.Candidate} can";

    /// <summary>The other members need a moment to report their own attempts.</summary>
    private static Decision? WhenCutOffAlone(NodeView view) => view.RemoteOutage is { } outage && view.NowMs - outage.SinceMs >= RemoteLookMs
        ? Decision.Wait(NodeRule.StandbyCutOff, $"{CutOffAlone(view, outage)}; " + (StallRules.WhyNothingIsDone(view) is { } idle
            ? $"{idle}: repair the connection, or switch over to {outage.Candidate}"
            : $"{outage.Candidate} takes over after {StallRules.LimitMs(view) / 1000d:0.#} s (primary_stall_timeout)"))
        : null;

    private static Decision? LeaveToConnectedMember(NodeView view, LeaderLease lease)
    {
        if (view.RemoteOutage is not { } outage || !outage.IsOver(view)) return null;
        if (view.Server is ServerStopped) return Release(view, lease, VacancyReason.Stalled, CutOffAlone(view, outage), outage.Candidate);
        return StallRules.HasQuorum(view, view.LeaseAtMs) && !TooSoon(view, ActionKind.Stop)
            ? Decision.Do(NodeRule.StallStop, $"{CutOffAlone(view, outage)}; stopping PostgreSQL so that {outage.Candidate} can take over",
                new RunAction(new StopAction(false)))
            : null;
    }

    /// <summary>Whether the primary was fenced for an operator's failover, or crashed before it. A clean stop that failed is another matter.</summary>
    private static bool IsDownForFailover(NodeView view, HandoverRequest request) =>
        request.Kind == HandoverKind.Failover && !FailedHere(view, ActionKind.Stop);

    /// <summary>An operator's failover does not wait for the end of crash recovery.</summary>
    private static Decision? FailOverFromStart(NodeView view) =>
        view is { Server: ServerStarting { IsStopping: false }, StateIsCurrent: true, State: { Leadership: Led led, Handover: { } request } }
        && led.Lease.Holder == view.Self && request.IsDue(view.UnixNowMs) && FenceForFailover(view, led, request) is { } fence
            ? view.RunningAction is null ? fence : fence with { Effects = [new CancelAction(), .. fence.Effects] }
            : null;

    /// <summary>
    /// An operator's failover must work when a clean stop cannot: the primary hangs, or its last WAL cannot reach the candidate. A candidate that follows the
    /// archive never receives the shutdown checkpoint, so it is accepted only while it has all WAL.
    /// </summary>
    private static Decision? FenceForFailover(NodeView view, Led led, HandoverRequest request)
    {
        if (request.Kind != HandoverKind.Failover
            || SwitchoverRules.Choose(view.State, view.Self, request, led.Promotion.Timeline, false).Candidate is not { } candidate) return null;
        MemberReport report = view.State.Members[candidate].Report;
        string? why = view.Stall.Cause is StallCause.NotAccepting or StallCause.WalStuck || StallRules.Hangs(view) ? StallRules.Describe(view)
            : view.Server is ServerUnresponsive ? HungReason
            : view.Server is ServerStarting ? "PostgreSQL does not accept connections"
            : report.CannotReachLeader ? $"{candidate} cannot connect to the primary"
            : report.ReplicationState == NodeReport.InArchiveRecovery && view.Server is PrimaryServer primary && report.ReachedLsn >= primary.WriteLsn
                ? $"{candidate} has all WAL from the archive"
            : null;
        return why is null ? null : Decision.Do(NodeRule.FailoverFence, $"failing over to {candidate}: {why}, so the primary is killed", new Fence());
    }
}
