using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

public static partial class NodeDecisions
{
    private static Decision WhenLeading(NodeView view)
    {
        LeaderLease lease = view.State.Lease!;
        if (lease.Epoch.Generation != view.State.Generation) return OfFormerGeneration(view, lease);
        // An adopted primary goes on writing until its first renewal; nothing is begun before it.
        if (!lease.OwnRenewal || view.Lease is null || view.Lease.Epoch != lease.Epoch || !view.Lease.Permits(view.NowMs))
            return FirstRenewal();
        if (view.Data is not PresentData) return LostData(view, lease);
        if (LeadUnprotected(view, lease) is { } unprotected) return unprotected;
        return view.State.Leadership is Led led ? Demote(view, led) ?? WhenLed(view, led) : WhenElected(view, lease);
    }

    /// <summary>
    /// The group was formed anew from a log that may lack that another node led since: this leadership is neither renewed nor used. An election finds
    /// out who has what.
    /// </summary>
    private static Decision OfFormerGeneration(NodeView view, LeaderLease lease)
    {
        string reason = $"the Raft group was re-created (generation {view.State.Generation}), so the lease of epoch {lease.Epoch} is no longer valid and a leader election is required";
        return view.Server is ServerStopped
            ? Decision.Do(NodeRule.LeaseFormerGeneration, reason,
                new GiveAway(new ReleaseLeader(lease.Epoch, view.Self, VacancyReason.Shutdown, reason, ShutdownLsn(view), null)))
            : Decision.Do(NodeRule.LeaseFormerGeneration, reason, new RunAction(new StopAction(false)));
    }

    private static Decision LostData(NodeView view, LeaderLease lease)
    {
        // The log, the guard and PostgreSQL itself say that all is well; a program that is missing during an upgrade, say, does not take it down.
        if (view is { Data: UnusableData unread, Server: PrimaryServer })
            return Decision.Wait(NodeRule.LeaderUnreadData, $"PostgreSQL keeps running, but the agent cannot inspect the data directory: {unread.Reason}");
        string reason = view.Data is UnusableData unusable ? unusable.Reason : "the leader has no usable data";
        return view.Server is ServerStopped
            ? Release(view, lease, VacancyReason.StartFailed, reason)
            : Decision.Do(NodeRule.LeaderLostData, reason, new Fence());
    }

    private static Decision Release(NodeView view, LeaderLease lease, VacancyReason why, string detail, NodeName? candidate = null) =>
        view.RenewedEpoch != lease.Epoch
            ? FirstRenewal()
            : WidenSetAgain(view, lease)
                ?? Decision.Do(NodeRule.LeaseRelease, detail,
                    new GiveAway(new ReleaseLeader(lease.Epoch, view.Self, why, detail, ShutdownLsn(view), candidate)));

    private static Decision WhenElected(NodeView view, LeaderLease lease)
    {
        bool created = view.State.Lineage.IsEmpty && view.Data is PresentData { IsStandby: false };
        if (BypassArchive(view, null) is { } bypass) return bypass;
        switch (view.Server)
        {
            case ServerStopped
                when FailedHere(view, ActionKind.StartPrimary) || FailedHere(view, ActionKind.StartStandby) || FailedHere(view, ActionKind.Promote):
                return Release(view, lease, VacancyReason.PromotionFailed, view.LastAction!.Reason);
            case ServerStopped when (FailedUnder(view, ActionKind.Promote) ?? FailedUnder(view, ActionKind.StartStandby)) is { } repeated:
                return Release(view, lease, VacancyReason.PromotionFailed, repeated.Reason);
            case ServerStopped when created:
                return Decision.Do(NodeRule.LeaderStartNew, "starting the new cluster's first primary", new RunAction(new StartPrimaryAction(lease.Epoch)));
            case ServerStopped:
                return Decision.Do(NodeRule.LeaderStartToPromote, "PostgreSQL stopped before its promotion; starting it as a standby first",
                    new RunAction(new StartStandbyAction(null)));
            case StandbyServer or ServerStarting when FailedHere(view, ActionKind.Promote):
                return GiveUpPromotion(view);
            case StandbyServer { LowLimits.Length: > 0 } low when !FailedHere(view, ActionKind.Restart):
                return Decision.Do(NodeRule.LeaderLowLimits, $"{WhyReplayWaits(low)}; restarting PostgreSQL with the primary's values before the promotion",
                    new RunAction(new RestartAction(null, null)));
            case StandbyServer behind when CatchUpRules.Decide(view, behind) is { } step:
                return step;
            case StandbyServer late when ApplyFirst(view, late) is { } before:
                return before;
            case StandbyServer when PrepareSynchronous(view, lease) is { } first:
                return first.Rule == NodeRule.LeaderSyncNames && IsWinnerOverdue(view) ? GiveUpNames(view, first) : first;
            case StandbyServer:
                return Decision.Do(NodeRule.LeaderPromote, $"promoting PostgreSQL to primary in epoch {lease.Epoch}", new RunAction(new PromoteAction(lease.Epoch)));
            case PrimaryServer primary:
                return ReportPromotion(view, lease, primary);
            // After a crash during the catch-up, a promotion without SQL needs a server that receives nothing.
            case ServerStarting { Recovery.IsIdle: true } when !view.IsDetached && !IsPromotedHere(view)
                && CatchUpRules.Source(view.State) is not null && !TooSoon(view, ActionKind.Restart):
                return Decision.Do(NodeRule.LeaderCatchUp, "restarting PostgreSQL without an upstream before the promotion",
                    new RunAction(new RestartAction(null, null)));
            case ServerStarting when !IsPromotedHere(view) && EndWithoutSql(view) is { } end:
                return PromoteWithoutSql(view, lease, end);
            case ServerStarting starting when IsOverdue(view, starting.SinceMs):
                return GiveUpStart(view, NotStarted(view));
            // A promotion that cannot be reported makes nobody a primary.
            case ServerRefusing refusing when !view.State.Settings.Pause && view.NowMs - refusing.SinceMs > view.State.Settings.TtlMs:
                return GiveUpStart(view, refusing.Reason);
            case ServerRefusing refusing:
                return Decision.Wait(NodeRule.LeaderRefused, refusing.Reason);
            // It serves nobody yet, so nobody loses anything; and while it holds the lease nobody else can be promoted.
            case ServerUnresponsive when IsHung(view) && !view.State.Settings.Pause:
                return Decision.Do(NodeRule.LeaderHung, $"{HungReason}, and its promotion is not recorded yet; killing PostgreSQL so that another member can take over",
                    new Fence { GivesUpStart = HungReason });
            default:
                return Decision.Wait(NodeRule.LeaderStarting, "waiting for PostgreSQL to start");
        }
    }

    /// <summary>The failures of an action under the leadership in force, including a success after which PostgreSQL ended by itself.</summary>
    private static FailedAttempts? FailedUnder(NodeView view, ActionKind kind) =>
        AttemptsOf(view, kind) is { } failed && failed.Context == ContextOf(view.State) ? failed : null;

    /// <summary>Whether the vacancy began more than a ttl ago, and its winner could not set the synchronous standby names.</summary>
    private static bool IsWinnerOverdue(NodeView view) => view.Sync.Failure.Length > 0 && view.NowMs - view.VacancyAtMs > view.State.Settings.TtlMs;

    private static bool IsPromotedHere(NodeView view) => view.LastAction is { Kind: ActionKind.Promote } last && last.Context == ContextOf(view.State);

    private static Decision GiveUpNames(NodeView view, Decision retry) => SwitchoverRules.IsFailoverPossible(view.State, view.Self, default)
        ? GiveUpStart(view, $"synchronous_standby_names could not be set before the promotion: {view.Sync.Failure}")
        : retry with { Rule = NodeRule.LeaderStartOverdue };

    private static Decision ReportPromotion(NodeView view, LeaderLease lease, PrimaryServer primary)
    {
        if (UnrecordedHistory(view.State, view.Self, primary) is { IsEmpty: false } missing)
            return Decision.Do(NodeRule.LeaderReportHistory, "adding missing timeline switches to the cluster's timeline history",
                new Propose(new AppendHistory(lease.Epoch, missing)));
        bool first = view.State.Lineage.IsEmpty || primary.History.IsEmpty;
        TimelineFork? fork = first ? null : primary.History[^1];
        return Decision.Do(NodeRule.LeaderReportPromoted, $"PostgreSQL is primary on timeline {primary.Timeline}",
            new Propose(new ReportPromoted(lease.Epoch, view.Self, primary.Timeline, fork?.Timeline ?? default, fork?.SwitchLsn ?? default)));
    }

    /// <summary>
    /// Switches of timeline before the newest that the log does not know, or knows otherwise: a promotion whose report was lost, the past of an adopted
    /// cluster, or what another node said of promotions that came to nothing. Without them nobody could tell whether WAL of a timeline that was left there
    /// belongs to the leader's history. What precedes the newest recorded promotion is settled.
    /// </summary>
    private static ImmutableArray<HistoryEntry> UnrecordedHistory(ClusterState state, NodeName holder, PrimaryServer primary)
    {
        TimelineId last = state.History.IsEmpty ? default : state.History[^1].Timeline;
        TimelineId settled = state.LatestPromotion?.Timeline ?? default;
        var missing = ImmutableArray.CreateBuilder<HistoryEntry>();
        int earlier = state.Lineage.IsEmpty ? primary.History.Length : primary.History.Length - 1;
        for (int i = 0; i < earlier; i++)
        {
            TimelineFork fork = primary.History[i];
            bool unknown = fork.Timeline > last || (fork.Timeline >= settled && IsOtherwiseKnown(state, fork));
            // What follows a switch that the log knows otherwise came from there too.
            if (!unknown && missing.Count == 0) continue;
            SwitchNote? note = primary.Notes.FirstOrDefault(known => known.Timeline == fork.Timeline);
            missing.Add(new(fork.Timeline, fork.SwitchLsn, note?.Reason ?? "", note?.UnixMs ?? 0, holder));
        }
        return missing.ToImmutable();
    }

    private static bool IsOtherwiseKnown(ClusterState state, TimelineFork fork)
    {
        foreach (HistoryEntry entry in state.History)
            if (entry.Timeline == fork.Timeline) return entry.SwitchLsn != fork.SwitchLsn;
        return false;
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
            // It serves clients all the same: what its agent may not ask takes no working primary away from them.
            case ServerRefusing refusing:
                return SwitchAway(view, led) ?? Decision.Wait(NodeRule.LeaderRefused, $"{refusing.Reason}; this member stays primary as long as its lease is renewed");
            case PrimaryServer primary when primary.Timeline < led.Promotion.Timeline:
                return Decision.Do(NodeRule.LeaderWrongTimeline, $"killing PostgreSQL (automatic fencing): it writes to timeline {primary.Timeline}, but the cluster is on timeline {led.Promotion.Timeline}",
                    new Fence());
            case PrimaryServer primary when primary.Timeline > led.Promotion.Timeline:
                return ReportPromotion(view, led.Lease, primary);
            case PrimaryServer primary when !led.Checkpointed:
                return primary.CheckpointTimeline == primary.Timeline
                    ? Decision.Do(NodeRule.LeaderReportCheckpointed, "the first checkpoint after the promotion is complete",
                        new Propose(new ReportCheckpointed(led.Lease.Epoch, view.Self, primary.CheckpointLsn)))
                    : SwitchAway(view, led)
                        ?? Decision.Do(NodeRule.LeaderCheckpoint, "requesting a checkpoint so that other members can run pg_rewind against this primary", new RequestCheckpoint());
            case PrimaryServer:
                return SwitchAway(view, led) ?? AtRest(view.Self, view.Self);
            // Only the agent's own query hangs, and clients may be served. A server that answers no new connection is a stall.
            case ServerUnresponsive when IsHung(view) || view is { Stall.Cause: StallCause.NotAccepting, State.Handover.Kind: HandoverKind.Failover }:
                return SwitchAway(view, led)
                    ?? Decision.Wait(NodeRule.LeaderUnresponsive,
                        Hung(view, "this member stays primary as long as its lease is renewed. If clients are affected, restart this member or fail over"));
            default:
                return FailOverFromStart(view)
                    ?? Decision.Wait(NodeRule.LeaderStarting, $"waiting for PostgreSQL to {(view.Server is ServerUnresponsive ? "respond" : "start")}");
        }
    }

    private static Decision WhenLedAndStopped(NodeView view, Led led)
    {
        // Promoted again under the same epoch, what it writes could not be told from what another writes whose promotion is recorded first.
        if (view.Data is PresentData { IsStandby: true })
        {
            return view.State.Settings.Pause
                ? Decision.Wait(NodeRule.PauseNoStart, "the leader's PostgreSQL last ran as a standby and stays stopped while the cluster is paused")
                : Release(view, led.Lease, VacancyReason.Shutdown, $"PostgreSQL on {view.Self} last ran as a standby, so a leader election must choose the primary");
        }
        if (AwaitStandbyReports(view) is { } wait) return wait;
        // Only in pause: otherwise leadership has been given up already.
        if (view.MissingWal is { } missing) return Decision.Wait(NodeRule.PauseNoStart, WhyNotElectable(view, missing));
        HandoverRequest? request = view.State.Handover;
        bool handover = request is not null && request.IsDue(view.UnixNowMs) && view.Data is PresentData { IsStandby: false };
        if (handover && SwitchoverRules.Choose(view.State, view.Self, request!, led.Promotion.Timeline, false).Candidate is { } candidate
            && (view.Data is PresentData { ShutDownCleanly: true } || IsDownForFailover(view, request!) || WasKilledInItsStop(view, candidate)))
        {
            VacancyReason why = request!.Kind == HandoverKind.Failover ? VacancyReason.Failover : VacancyReason.Switchover;
            return Release(view, led.Lease, why, $"{(why == VacancyReason.Failover ? "failover" : "switchover")} from {view.Self} to {candidate}", candidate);
        }
        if (handover && AwaitLastReport(view, led, request!) is { } report) return report;
        if (FailedHere(view, ActionKind.StartPrimary) || FailedHere(view, ActionKind.Promote) || FailedHere(view, ActionKind.Restart))
            return Release(view, led.Lease, VacancyReason.StartFailed, $"PostgreSQL on {view.Self} does not start: {view.LastAction!.Reason}");
        if (view.LastAction is { Kind: ActionKind.Stop, Succeeded: false } && request is not null && request.IsDue(view.UnixNowMs))
        {
            return Decision.Do(NodeRule.SwitchoverStopFailed, "the primary did not stop cleanly; cancelling the leader change and starting the primary again",
                new Propose(new ClearHandover(request.RequestIndex, $"{view.Self} did not stop cleanly: {view.LastAction.Reason}")),
                new RunAction(new StartPrimaryAction(led.Lease.Epoch)));
        }
        bool stoppedHere = view.LastAction is { Kind: ActionKind.Stop, Succeeded: true } stop && stop.Context == ContextOf(view.State);
        if (view.State.Settings.Pause && !stoppedHere) return Decision.Wait(NodeRule.PauseNoStart, "PostgreSQL is stopped and the cluster is paused");
        if (view.State.Settings.PrimaryStartTimeoutMs == 0 && !stoppedHere && SwitchoverRules.IsFailoverPossible(view.State, view.Self, led.Promotion.Timeline))
            return Release(view, led.Lease, VacancyReason.StartFailed, "PostgreSQL stopped unexpectedly and primary_start_timeout is 0, so another member takes over");
        if (CrashRules.FailsOver(view, led))
            return Release(view, led.Lease, VacancyReason.StartFailed, "PostgreSQL crashed, and promoting a synchronous standby is faster than crash recovery");
        return Decision.Do(NodeRule.LeaderRestartInPlace, "PostgreSQL is not running; starting it again as the primary, without a failover",
            new RunAction(new StartPrimaryAction(led.Lease.Epoch)));
    }

    /// <summary>
    /// Whether a primary that was killed during its shutdown still hands over. It does so for <c>primary_stop_timeout</c> and for an operator's
    /// failover, if the candidate is synchronous or, in asynchronous mode, has all recorded WAL. Otherwise the primary is started again.
    /// </summary>
    private static bool WasKilledInItsStop(NodeView view, NodeName candidate)
    {
        ClusterState state = view.State;
        if (!FailedHere(view, ActionKind.Stop) || !state.Members.TryGetValue(candidate, out Member? member)) return false;
        bool isFailover = state.Handover?.Kind == HandoverKind.Failover;
        return state.Settings.SynchronousMode == SynchronousMode.Off
            ? isFailover && state.Lease is { KnownLsn.IsValid: true } lease && member.Report.ReachedLsn >= lease.KnownLsn
            : (isFailover || state.Settings.PrimaryStopTimeoutMs > 0) && state.Sync.Leader == view.Self
                && state.Sync.Contains(candidate, member.Report.Incarnation);
    }

    /// <summary>
    /// Whether a start takes longer than it may: the request's time, or <c>primary_start_timeout</c>. 0 gives it what the launch itself waits for
    /// (<c>pg_ctl_timeout</c>), which is over when no action runs any more.
    /// </summary>
    private static bool IsOverdue(NodeView view, long sinceMs) =>
        !view.State.Settings.Pause && view.NowMs - sinceMs > (view.StartTimeoutMs ?? view.State.Settings.PrimaryStartTimeoutMs);

    /// <summary>
    /// A promotion that failed is not tried again here: with a clean stop in between nothing would remember the failure, and the node would go round
    /// for ever. A standby loses nothing when it is killed, and what may have begun to write must be.
    /// </summary>
    private static Decision GiveUpPromotion(NodeView view)
    {
        string reason = $"the promotion failed: {view.LastAction!.Reason}";
        return Decision.Do(NodeRule.LeaderPromotionFailed, $"{reason}; killing PostgreSQL so that another member can take over",
            new Fence { GivesUpStart = reason });
    }

    private const string HungReason = "PostgreSQL is running but does not respond";

    private static string Hung(NodeView view, string advice) => view.Server is ServerUnresponsive { LockedBy: not null }
        ? $"{HungReason}, because a shared catalog is locked; end the transaction that holds the lock on the primary"
        // The stall's message says whether a failover is coming.
        : view.Stall.Cause != StallCause.None ? $"{HungReason}; see the problem {ProblemCodes.Stalled}"
        : $"{HungReason}; {advice}";

    /// <summary>Whether it has not answered for a whole ttl: a busy machine, or a checkpoint, makes it silent for moments.</summary>
    private static bool IsHung(NodeView view) => view.Server is ServerUnresponsive { SinceMs: var since } && view.NowMs - since > view.State.Settings.TtlMs;

    private static string NotStarted(NodeView view) => $"PostgreSQL did not start within {view.StartTimeoutMs ?? view.State.Settings.PrimaryStartTimeoutMs} ms";

    private static Decision GiveUpStart(NodeView view, string reason)
    {
        TimelineId timeline = (view.State.Leadership as Led)?.Promotion.Timeline ?? default;
        return SwitchoverRules.IsFailoverPossible(view.State, view.Self, timeline)
            ? Decision.Do(NodeRule.LeaderStartTimeout, $"{reason}; killing PostgreSQL so that another member can take over", new Fence { GivesUpStart = reason })
            : Decision.Wait(NodeRule.LeaderStartOverdue, $"{reason}; the agent keeps waiting, because no other member can take over");
    }

    // The segment that is just complete always waits for a moment.
    private static string ArchiveBacklog(NodeView view) => view.ArchiveWaiting > 1
        ? $"; {view.ArchiveWaiting} WAL files are waiting for archive_command, and {view.Self} archives any remaining files before it rejoins as a replica"
        : "";

    private static Decision? SwitchAway(NodeView view, Led led)
    {
        if (view.State.Handover is not { } request || !request.IsDue(view.UnixNowMs)) return null;
        if (request.ScheduledAtUnixMs is { } at)
        {
            if (view.State.Settings.Pause) return null;
            if (Schedules.IsStale(at, view.UnixNowMs, view.State.Settings))
                return Decision.Do(NodeRule.SwitchoverStale, $"cancelling the scheduled switchover, because it could not run at {request.ScheduledAtText}",
                    new Propose(new ClearHandover(request.RequestIndex, $"the switchover could not run at its scheduled time {request.ScheduledAtText}")));
        }
        if (request.Leader is { } named && named != view.Self)
            return Decision.Do(NodeRule.SwitchoverOtherLeader, $"cancelling the switchover: the request names {named} as the leader, but this member is the leader",
                new Propose(new ClearHandover(request.RequestIndex, $"leader name does not match: the leader is {view.Self}, not {named}")));
        if (FenceForFailover(view, led, request) is { } fence) return fence;
        SwitchoverChoice choice = SwitchoverRules.Choose(view.State, view.Self, request, led.Promotion.Timeline, true);
        return choice.Candidate is { } candidate
            ? HoldClients(view, request, candidate)
                ?? Decision.Do(NodeRule.SwitchoverStop, $"switching over to {candidate}: stopping PostgreSQL{ArchiveBacklog(view)}",
                    new RunAction(new StopAction(true) { IsPrepared = HoldsClients(view, request) }))
            : AwaitCandidate(view, led, request)
                ?? Decision.Do(NodeRule.SwitchoverNoCandidate, choice.Refusal, new Propose(new ClearHandover(request.RequestIndex, choice.Refusal)));
    }
}
