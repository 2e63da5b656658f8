using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.StandbyCluster;

/// <summary>Moves the standby leader role when only the standby leader cannot reach the remote primary.</summary>
internal static class RemoteOutageDecisions
{
    /// <summary>A member whose standby leader is cut off from the remote primary finds out whether it is cut off too.</summary>
    internal static Decision AlsoTryRemote(NodeView view, Decision decision) =>
        decision.Effects.IsEmpty && RemoteOutage.IsLeaderCutOff(view.State)
        && !(view.Observed.Remote.Sight is { } seen && seen.IsCurrent(view.State, view.NowMs)
            && view.NowMs - seen.SeenMs < StandbyClusterDecisions.RemoteLookMs)
            ? decision with { Effects = [new LookAtRemote()] }
            : decision;

    private static string CutOffAlone(NodeView view, RemoteOutage outage) =>
        $"{view.Self} cannot connect to the remote primary, but {outage.Candidate} can";

    /// <summary>The other members need a moment to report their own attempts.</summary>
    internal static Decision? WhenCutOffAlone(NodeView view) =>
        view.Memory.RemoteOutage is { } outage && view.NowMs - outage.SinceMs >= StandbyClusterDecisions.RemoteLookMs
        ? Decision.Wait(NodeRule.StandbyCutOff, $"{CutOffAlone(view, outage)}; " + (StallLimits.WhyNothingIsDone(view.Observed) is { } idle
            ? $"{idle}: repair the connection, or switch over to {outage.Candidate}"
            : $"{outage.Candidate} takes over after {StallLimits.LimitMs(view.Observed) / 1000d:0.#} s (primary_stall_timeout)"))
        : null;

    internal static Decision? LeaveToConnectedMember(NodeView view, LeaderLease lease)
    {
        if (view.Memory.RemoteOutage is not { } outage || !outage.IsOver(view.Observed, view.Memory.Replication.WalArrived.AtMs)) return null;
        if (view.Server is ServerStopped) return LeaseDecisions.Release(view, lease, VacancyReason.Stalled, CutOffAlone(view, outage), outage.Candidate);
        return StallLimits.HasQuorum(view.Observed, view.Observed.Raft.Timers.LeaseAtMs) && !RetryRules.TooSoon(view, ActionKind.Stop)
            ? Decision.Do(NodeRule.StallStop, $"{CutOffAlone(view, outage)}; stopping PostgreSQL so that {outage.Candidate} can take over",
                new RunAction(new StopAction(false)))
            : null;
    }
}
