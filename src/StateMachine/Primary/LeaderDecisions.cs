using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Primary;

/// <summary>Keeps PostgreSQL running on the member that holds the lease.</summary>
internal static class LeaderDecisions
{
    internal static Decision WhenLeading(NodeView view)
    {
        LeaderLease lease = view.State.Lease!;
        if (lease.Epoch.Generation != view.State.Generation) return LeaseDecisions.OfFormerGeneration(view, lease);
        // An adopted primary goes on writing until its first renewal; nothing is begun before it.
        // Under a parked lease, the loss of a running primary would be noticed late.
        if (!lease.OwnRenewal || lease.IsParked || view.Lease is null || view.Lease.Epoch != lease.Epoch || !view.Lease.Permits(view.NowMs))
            return LeaseDecisions.FirstRenewal();
        if (view.Data is not PresentData) return LeaseDecisions.LostData(view, lease);
        if (FencingDecisions.LeadUnprotected(view, lease) is { } unprotected) return unprotected;
        return view.State.Leadership is Led led ? DemotionDecisions.Demote(view, led) ?? WhenLed(view, led) : PromotionDecisions.WhenElected(view, lease);
    }

    private static Decision WhenLed(NodeView view, Led led)
    {
        switch (view.Server)
        {
            case ServerStopped:
                return WhenLedAndStopped(view, led);
            case StandbyServer or ServerRefusing { Role: PostgresRole.Replica } when view.State.Settings.Pause:
                return Decision.Wait(NodeRule.PauseNoPromotion, "the leader's PostgreSQL runs as a standby and the cluster is paused");
            case StandbyServer or ServerRefusing { Role: PostgresRole.Replica }:
                return Decision.Do(NodeRule.LeaderStopStandby,
                    "the leader's PostgreSQL runs as a standby; stopping PostgreSQL, because a promotion requires a new leader election",
                    new RunAction(new StopAction(false)));
            case ServerStarting starting when IsOverdue(view, starting.SinceMs):
                return GiveUpStart(view, NotStarted(view));
            case ServerStarting starting when CrashRules.YieldsRecovery(view, starting):
                return GiveUpStart(view,
                    $"crash recovery took more than {view.State.Settings.PrimaryRecoveryTimeoutMs / 1000d:0.#} s (primary_recovery_timeout)");
            case ServerRefusing { History: { } own, CheckpointLsn: { } checkpoint } when !led.Checkpointed && own.Timeline == led.Promotion.Timeline:
                return ReportCheckpoint(view, led, checkpoint);
            // It serves clients all the same: what its agent may not ask takes no working primary away from them.
            case ServerRefusing refusing:
                return SwitchoverDecisions.SwitchAway(view) ?? Decision.Wait(NodeRule.LeaderRefused, $"{refusing.Reason}; this member stays primary as long as its lease is renewed");
            case PrimaryServer primary when primary.Timeline < led.Promotion.Timeline:
                return Decision.Do(NodeRule.LeaderWrongTimeline, $"killing PostgreSQL (automatic fencing): it writes to timeline {primary.Timeline}, but the cluster is on timeline {led.Promotion.Timeline}",
                    new Fence());
            case PrimaryServer when view.Verdict.Find(DataFinding.Restored) is { } restored:
                return Decision.Wait(NodeRule.DataRestored, restored.Reason);
            case PrimaryServer primary when primary.Timeline > led.Promotion.Timeline:
                return RevertDecisions.AwaitStandbyMarks(view) ?? PromotionDecisions.ReportPromotion(view, led.Lease, primary);
            case PrimaryServer primary when !led.Checkpointed:
                return primary.CheckpointTimeline == primary.Timeline
                    ? ReportCheckpoint(view, led, primary.CheckpointLsn)
                    : SwitchoverDecisions.SwitchAway(view)
                        ?? Decision.Do(NodeRule.LeaderCheckpoint, "requesting a checkpoint so that other members can run pg_rewind against this primary", new RequestCheckpoint());
            case PrimaryServer:
                return SwitchoverDecisions.SwitchAway(view) ?? CommonDecisions.AtRest(view.Self, view.Self);
            // Only the agent's own query hangs, and clients may be served. A server that answers no new connection is a stall.
            case ServerUnresponsive when HungServer.IsHung(view)
                || view is { Memory.Stall.Cause: StallCause.NotAccepting, State.Handover.Kind: HandoverKind.Failover }:
                return SwitchoverDecisions.SwitchAway(view)
                    ?? Decision.Wait(NodeRule.LeaderUnresponsive,
                        HungServer.Hung(view, "this member stays primary as long as its lease is renewed. If clients are affected, restart this member or fail over"));
            default:
                return StallDecisions.FailOverFromStart(view)
                    ?? Decision.Wait(NodeRule.LeaderStarting, $"waiting for PostgreSQL to {(view.Server is ServerUnresponsive ? "respond" : "start")}");
        }
    }

    private static Decision ReportCheckpoint(NodeView view, Led led, Lsn<CheckpointStart> checkpoint) =>
        Decision.Do(NodeRule.LeaderReportCheckpointed, "the first checkpoint after the promotion is complete",
            new Propose(new ReportCheckpointed(led.Lease.Epoch, view.Self, checkpoint)));

    private static Decision WhenLedAndStopped(NodeView view, Led led)
    {
        // Promoted again under the same epoch, what it writes could not be told from what another writes whose promotion is recorded first.
        if (view.Data is PresentData { IsStandby: true })
        {
            return view.State.Settings.Pause
                ? Decision.Wait(NodeRule.PauseNoStart, "the leader's PostgreSQL last ran as a standby and stays stopped while the cluster is paused")
                : LeaseDecisions.Release(view, led.Lease, VacancyReason.Shutdown, $"PostgreSQL on {view.Self} last ran as a standby, so a leader election must choose the primary");
        }
        if (RevertDecisions.AwaitStandbyReports(view) is { } wait) return wait;
        // Only in pause: otherwise leadership has been given up already.
        if (RevertDecisions.WhyNotElectable(view) is { } reverted) return Decision.Wait(NodeRule.PauseNoStart, reverted);
        HandoverRequest? request = view.State.Handover;
        bool handover = request is not null && request.IsDue(view.UnixNowMs) && view.Data is PresentData { IsStandby: false };
        if (handover && Takeover.CandidateFor(view.State, request!) is { } candidate
            && (view.Data is PresentData { ShutDownCleanly: true } || StallDecisions.IsDownForFailover(view, request!)
                || SwitchoverDecisions.WasKilledInItsStop(view, candidate)))
        {
            if (ArchiveFailoverDecisions.WhenStopped(view, led, request!, view.State.Members[candidate]) is { } cancellation) return cancellation;
            VacancyReason why = request!.Kind == HandoverKind.Failover ? VacancyReason.Failover : VacancyReason.Switchover;
            return LeaseDecisions.Release(view, led.Lease, why, $"{(why == VacancyReason.Failover ? "failover" : "switchover")} from {view.Self} to {candidate}", candidate);
        }
        if (handover && SwitchoverDecisions.AwaitLastReport(view, request!) is { } report) return report;
        if (!view.Memory.Actions.HasServedSince && (RetryRules.FailedHere(view, ActionKind.StartPrimary) || RetryRules.FailedHere(view, ActionKind.Promote)
            || RetryRules.FailedHere(view, ActionKind.Restart)))
            return LeaseDecisions.Release(view, led.Lease, VacancyReason.StartFailed, $"PostgreSQL on {view.Self} does not start: {view.Memory.Actions.Last!.Reason}");
        if (view.Memory.Actions.Last is { Kind: ActionKind.Stop, Succeeded: false } && request is not null && request.IsDue(view.UnixNowMs))
        {
            return Decision.Do(NodeRule.SwitchoverStopFailed, "the primary did not stop cleanly; cancelling the leader change and starting the primary again",
                new Propose(new ClearHandover(request.RequestIndex, $"{view.Self} did not stop cleanly: {view.Memory.Actions.Last.Reason}")),
                new RunAction(new StartPrimaryAction(led.Lease.Epoch)));
        }
        bool stoppedHere = view.Memory.Actions.Last is { Kind: ActionKind.Stop or ActionKind.ChangeVersion, Succeeded: true } stop
            && stop.Context == ActionContexts.ContextOf(view.State);
        if (view.State.Settings.Pause && !stoppedHere) return Decision.Wait(NodeRule.PauseNoStart, "PostgreSQL is stopped and the cluster is paused");
        if (view.State.Settings.PrimaryStartTimeoutMs == 0 && !stoppedHere && Takeover.IsFailoverPossible(view.State))
            return LeaseDecisions.Release(view, led.Lease, VacancyReason.StartFailed, "PostgreSQL stopped unexpectedly and primary_start_timeout is 0, so another member takes over");
        return Decision.Do(NodeRule.LeaderRestartInPlace, "PostgreSQL is not running; starting it again as the primary, without a failover",
            new RunAction(new StartPrimaryAction(led.Lease.Epoch)));
    }

    /// <summary>
    /// Whether a start takes longer than it may: the request's time, or <c>primary_start_timeout</c>. 0 gives it what the launch itself waits for
    /// (<c>pg_ctl_timeout</c>), which is over when no action runs any more.
    /// </summary>
    internal static bool IsOverdue(NodeView view, long sinceMs) =>
        !view.State.Settings.Pause && view.NowMs - sinceMs > (view.Memory.Actions.StartTimeoutMs ?? view.State.Settings.PrimaryStartTimeoutMs);

    internal static string NotStarted(NodeView view) => $"PostgreSQL did not start within {view.Memory.Actions.StartTimeoutMs ?? view.State.Settings.PrimaryStartTimeoutMs} ms";

    internal static Decision GiveUpStart(NodeView view, string reason) =>
        Takeover.IsFailoverPossible(view.State)
            ? Decision.Do(NodeRule.LeaderStartTimeout, $"{reason}; killing PostgreSQL so that another member can take over", new Fence { GivesUpStart = reason })
            : Decision.Wait(NodeRule.LeaderStartOverdue, $"{reason}; the agent keeps waiting, because no other member can take over");
}
