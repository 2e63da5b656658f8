using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Poolers;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Primary;

/// <summary>Carries out a switchover or manual failover request on the leader.</summary>
internal static class SwitchoverDecisions
{
    /// <summary>A stopped primary has sent all its WAL, so only the candidate's report is missing. Clients wait meanwhile.</summary>
    private const long LastReportMs = 2_000;

    /// <summary>
    /// Whether a primary that was killed during its shutdown still hands over. It does so for <c>primary_stop_timeout</c> and for an operator's
    /// failover, if the candidate is synchronous or, in asynchronous mode, has all recorded WAL. Otherwise the primary is started again.
    /// </summary>
    internal static bool WasKilledInItsStop(NodeView view, NodeName candidate)
    {
        ClusterState state = view.State;
        if (!RetryRules.FailedHere(view, ActionKind.Stop) || !state.Members.TryGetValue(candidate, out Member? member)) return false;
        bool isFailover = state.Handover?.Kind == HandoverKind.Failover;
        return state.Settings.SynchronousMode == SynchronousMode.Off
            ? isFailover && state.Lease is { KnownLsn.IsValid: true } lease && member.Report.ReachedLsn >= lease.KnownLsn
            : (isFailover || state.Settings.PrimaryStopTimeoutMs > 0) && state.Sync.Leader == view.Self
                && state.Sync.Contains(candidate, member.Report.Incarnation);
    }

    // The segment that is just complete always waits for a moment.
    private static string ArchiveBacklog(NodeView view) => view.Observed.Postgres.ArchiveWaiting > 1
        ? $"; {view.Observed.Postgres.ArchiveWaiting} WAL files are waiting for archive_command, and {view.Self} archives them in the background"
        : "";

    internal static Decision? SwitchAway(NodeView view)
    {
        if (view.State.Handover is not { } request || !request.IsDue(view.UnixNowMs)) return null;
        if (request.ScheduledAtUnixMs is { } at)
        {
            if (view.State.Settings.Pause) return null;
            if (view.Memory.CandidateReplay is not { HasWaited: true } && Schedules.IsStale(at, PlannedStops.ScheduleUnixMs(view), view.State.Settings))
                return Decision.Do(NodeRule.SwitchoverStale, $"cancelling the scheduled switchover, because it could not run at {request.ScheduledAtText}",
                    new Propose(new ClearHandover(request.RequestIndex, $"the switchover could not run at its scheduled time {request.ScheduledAtText}")));
        }
        if (request.Leader is { } named && named != view.Self)
            return Decision.Do(NodeRule.SwitchoverOtherLeader, $"cancelling the switchover: the request names {named} as the leader, but this member is the leader",
                new Propose(new ClearHandover(request.RequestIndex, $"leader name does not match: the leader is {view.Self}, not {named}")));
        if (request.Candidate == view.Self)
            return Decision.Do(NodeRule.SwitchoverOtherLeader, "the candidate of the request is the primary now",
                new Propose(new ClearHandover(request.RequestIndex, $"{view.Self} was promoted")));
        if (CancelAgain(view, request) is { } cancelled) return cancelled;
        if ((StallDecisions.FenceForFailover(view, request) ?? ArchiveFailoverDecisions.WhenRunning(view, request)) is { } failover) return failover;
        TakeoverAssessment choice = Takeover.Assess(view.State, TakeoverPurpose.Switchover).Only(request.Candidate);
        return choice.Best() is { } candidate
            ? AwaitReplay(view) ?? PoolerDecisions.HoldClients(view, request, candidate)
                ?? Decision.Do(NodeRule.SwitchoverStop, $"switching over to {candidate}: stopping PostgreSQL{ArchiveBacklog(view)}",
                    new RunAction(new StopAction(true) { IsPrepared = PoolerDecisions.HoldsClients(view, request) }))
            : AwaitCandidate(view, request)
                ?? Decision.Do(NodeRule.SwitchoverNoCandidate, choice.Refusal, new Propose(new ClearHandover(request.RequestIndex, choice.Refusal)));
    }

    /// <summary>A failover that this node has cancelled must not kill the restarted primary while the cancellation is on its way into the Raft log.</summary>
    internal static Decision? CancelAgain(NodeView view, HandoverRequest request) =>
        request.Kind == HandoverKind.Failover && view.Memory.Cancellation is { } cancellation && cancellation.RequestIndex == request.RequestIndex
            ? Decision.Do(NodeRule.FailoverCancel, "waiting for the Raft group to record the cancellation of the failover", new Propose(cancellation))
            : null;

    /// <summary>The next value of <see cref="NodeMemory.CandidateLag"/>.</summary>
    internal static (long RequestIndex, long SinceMs)? ObserveCandidateLag((long RequestIndex, long SinceMs)? before, NodeObservation world) =>
        world.State is { Leadership: Led led, Handover: { } request } && led.Lease.Holder == world.Self && request.IsDue(world.UnixNowMs)
        && LaggingCandidate(world, request, primaryRuns: true) is not null
            ? before?.RequestIndex == request.RequestIndex ? before : (request.RequestIndex, world.NowMs)
            : null;

    private static NodeName? LaggingCandidate(NodeObservation world, HandoverRequest request, bool primaryRuns)
    {
        TakeoverAssessment choice = Takeover.Assess(world.State, primaryRuns ? TakeoverPurpose.Switchover : TakeoverPurpose.ManualFailover)
            .Only(request.Candidate);
        return choice.Best() is null ? choice.Best(primaryRuns ? ObstacleKind.Reconnection : ObstacleKind.Lag) : null;
    }

    private static Decision? AwaitReplay(NodeView view) =>
        view.Memory.CandidateReplay is { IsOver: false } wait ? Decision.Wait(NodeRule.SwitchoverCatchUp, wait.Progress) : null;

    private static Decision? AwaitCandidate(NodeView view, HandoverRequest request) =>
        view.NowMs - (view.Memory.CandidateLag?.SinceMs ?? view.NowMs) < Takeover.CandidateWaitMs
        && LaggingCandidate(view.Observed, request, primaryRuns: true) is { } candidate
            ? Decision.Wait(NodeRule.SwitchoverCatchUp,
                $"waiting up to {Takeover.CandidateWaitMs / 1000} s for {candidate} to catch up before the switchover")
            : null;

    internal static Decision? AwaitLastReport(NodeView view, HandoverRequest request) =>
        view.Memory.Actions.Last is { Kind: ActionKind.Stop, Succeeded: true } stop && view.NowMs - stop.EndedMs < LastReportMs
        && LaggingCandidate(view.Observed, request, primaryRuns: false) is { } candidate
            ? Decision.Wait(NodeRule.SwitchoverCatchUp, $"PostgreSQL is stopped; waiting for {candidate} to report the last WAL")
            : null;
}
