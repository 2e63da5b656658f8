using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Elections;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Primary;

/// <summary>Takes the winner of an election from its first lease renewal to the recorded promotion.</summary>
internal static class PromotionDecisions
{
    /// <summary>A replay that stands still for so long waits for something that only a promotion ends, such as a pause.</summary>
    private const long StandstillMs = 60_000;

    internal static Decision WhenElected(NodeView view, LeaderLease lease)
    {
        bool created = view.State.Lineage.IsEmpty && view.Data is PresentData { IsStandby: false };
        if (PromotionChecks.GiveUp(view, lease) is { } gap) return gap;
        if ((RecoveryDecisions.ResumeArchive(view, null) ?? RecoveryDecisions.BypassArchive(view, null)) is { } archive) return archive;
        switch (view.Server)
        {
            case ServerStopped
                when RetryRules.FailedHere(view, ActionKind.StartPrimary) || RetryRules.FailedHere(view, ActionKind.StartStandby)
                    || RetryRules.FailedHere(view, ActionKind.Promote):
                return LeaseDecisions.Release(view, lease, VacancyReason.PromotionFailed, view.Memory.Actions.Last!.Reason);
            case ServerStopped when (RetryRules.FailedUnder(view, ActionKind.Promote) ?? RetryRules.FailedUnder(view, ActionKind.StartStandby)) is { } repeated:
                return LeaseDecisions.Release(view, lease, VacancyReason.PromotionFailed, repeated.Reason);
            case ServerStopped when created:
                return Decision.Do(NodeRule.LeaderStartNew, "starting the new cluster's first primary", new RunAction(new StartPrimaryAction(lease.Epoch)));
            case ServerStopped:
                return Decision.Do(NodeRule.LeaderStartToPromote, "PostgreSQL stopped before its promotion; starting it as a standby first",
                    new RunAction(new StartStandbyAction(null)));
            case var server when (server is StandbyServer or ServerStarting || UnqueryableRules.Applies(view))
                && RetryRules.FailedHere(view, ActionKind.Promote):
                return GiveUpPromotion(view);
            case StandbyServer { LowLimits.Length: > 0 } low when !RetryRules.FailedHere(view, ActionKind.Restart):
                return Decision.Do(NodeRule.LeaderLowLimits, $"{RecoveryDecisions.WhyReplayWaits(low)}; restarting PostgreSQL with the primary's values before the promotion",
                    new RunAction(new RestartAction(null, null)));
            case StandbyServer earlier when StayOnTimeline(view, earlier.Timeline) is { } restart:
                return restart;
            case StandbyServer behind when CatchUpRules.Decide(view, behind) is { } step:
                return step;
            case StandbyServer winner when PromotionChecks.BeforeOrder(view, lease, winner.Timeline) is { } check:
                return check;
            case StandbyServer late when ApplyFirst(view, late) is { } before:
                return before;
            case StandbyServer when SyncDecisions.PrepareSynchronous(view, lease) is { } first:
                return first.Rule == NodeRule.LeaderSyncNames && IsWinnerOverdue(view) ? GiveUpNames(view, first) : first;
            case StandbyServer standby:
                return Decision.Do(NodeRule.LeaderPromote, $"promoting PostgreSQL to primary in epoch {lease.Epoch}",
                    new RunAction(
                        TimelineRules.Promotion(view.Observed, lease.Epoch, new(standby.Timeline, standby.ReachedLsn))));
            case PrimaryServer primary:
                return PromotionChecks.AfterPromotion(view, lease, primary.Timelines) ?? ReportPromotion(view, lease, primary);
            // Without SQL, the agent cannot add a synchronous standby, so commits must not depend on one.
            case ServerRefusing { History: { } history } when view.State.Settings.SynchronousMode == SynchronousMode.Off || IsAlone(view):
                return PromotionChecks.AfterPromotion(view, lease, history) ?? ReportPromotion(view, lease, history, []);
            case var _ when WithoutSql(view, lease) is { } step:
                return step;
            case ServerStarting { Recovery.RestoreBusyMs: 0 } starting when LeaderDecisions.IsOverdue(view, starting.SinceMs):
                return LeaderDecisions.GiveUpStart(view, LeaderDecisions.NotStarted(view));
            // A promotion that cannot be reported makes nobody a primary.
            case ServerRefusing refusing when !view.State.Settings.Pause && view.NowMs - refusing.SinceMs > view.State.Settings.TtlMs:
                return LeaderDecisions.GiveUpStart(view, refusing.Reason);
            case ServerRefusing refusing:
                return Decision.Wait(NodeRule.LeaderRefused, refusing.Reason);
            // It serves nobody yet, so nobody loses anything; and while it holds the lease nobody else can be promoted.
            case ServerUnresponsive when HungServer.IsHung(view) && !view.State.Settings.Pause:
                return Decision.Do(NodeRule.LeaderHung, $"{HungServer.HungReason}, and its promotion is not recorded yet; killing PostgreSQL so that another member can take over",
                    new Fence { GivesUpStart = HungServer.HungReason });
            default:
                return Decision.Wait(NodeRule.LeaderStarting, "waiting for PostgreSQL to start");
        }
    }

    /// <summary>
    /// PostgreSQL makes its recovery target the parent of the new timeline, even if it has no WAL of that target. A winner that abandons
    /// a later timeline must therefore target its own, which takes a restart.
    /// </summary>
    private static Decision? StayOnTimeline(NodeView view, TimelineId own)
    {
        if (TimelineRules.Skipped(view.Observed, new(own, default)) is not { } skipped || view.Server.Recovery.FixedTimeline == own) return null;
        string failure = $"PostgreSQL could not be restarted with recovery_target_timeline {own}";
        return RetryRules.FailedHere(view, ActionKind.Restart)
            ? Decision.Do(NodeRule.LeaderPromotionFailed, $"{failure}; killing PostgreSQL so that another member can take over", new Fence { GivesUpStart = failure })
            : Decision.Do(NodeRule.LeaderOwnTimeline, $"restarting PostgreSQL on timeline {own} before the promotion, because timeline {skipped.Last} is abandoned",
                new RunAction(new RestartAction(null, null)));
    }

    /// <summary>The decision while a promotion waits for <c>restore_command</c>; null if the promotion continues.</summary>
    internal static Decision? WhileRestoring(NodeView view)
    {
        // Until the order has been given, the action runs pre_promote, which must not be interrupted.
        if (!view.Observed.Action.Interrupts) return null;
        if (RestoreCommandRules.Bypasses(view))
            return Decision.Do(NodeRule.RecoveryBypassArchive, "restore_command delays the promotion, which is repeated without it", new CancelAction());
        // Another member may have the WAL, or reach the archive. The limit doubles, in case the archive is only slow.
        int failures = Math.Min(RetryRules.AttemptsOf(view, ActionKind.Promote)?.Count ?? 0, 10);
        bool isStuck = view.Server.Recovery.RestoreSilentMs >= (2 * RestoreCommandRules.SilentMs) << failures;
        const string Reason = "the promotion failed, because restore_command delivers nothing";
        return isStuck && view.State.Members.Values.Any(CanTakeOver)
            ? Decision.Do(NodeRule.LeaderPromotionFailed, $"{Reason}; killing PostgreSQL so that another member can take over", new Fence { GivesUpStart = Reason })
            : null;

        bool CanTakeOver(Member member) => member.Name != view.Self && member.Report.ReachedLsn >= view.Report.ReachedLsn
            && !member.Report.Findings.Has(ProblemCodes.RestoreHangs)
            && Takeover.Judge(view.State, member, TakeoverPurpose.ManualFailover).IsEligible;
    }

    /// <summary>Whether the vacancy began more than a ttl ago, and its winner could not set the synchronous standby names.</summary>
    private static bool IsWinnerOverdue(NodeView view) =>
        view.Memory.Sync.Failure.Length > 0 && view.NowMs - view.Observed.Raft.Timers.VacancyAtMs > view.State.Settings.TtlMs;

    private static bool IsPromotedHere(NodeView view) =>
        view.Memory.Actions.Last is { Kind: ActionKind.Promote } last && last.Context == ActionContexts.ContextOf(view.State);

    private static Decision GiveUpNames(NodeView view, Decision retry) => Takeover.IsFailoverPossible(view.State)
        ? LeaderDecisions.GiveUpStart(view, $"synchronous_standby_names could not be set before the promotion: {view.Memory.Sync.Failure}")
        : retry with { Rule = NodeRule.LeaderStartOverdue };

    internal static Decision ReportPromotion(NodeView view, LeaderLease lease, PrimaryServer primary) =>
        ReportPromotion(view, lease, primary.Timelines, primary.Notes);

    private static Decision ReportPromotion(NodeView view, LeaderLease lease, TimelineHistory primary, ImmutableArray<SwitchNote> notes)
    {
        bool supersedes = lease.SupersedingTimeline is not null;
        if (!supersedes && UnrecordedHistory(view.State, view.Self, primary, notes) is { IsEmpty: false } missing)
            return Decision.Do(NodeRule.LeaderReportHistory, "adding missing timeline switches to the cluster's timeline history",
                new Propose(new AppendHistory(lease.Epoch, missing)));
        bool first = view.State.Lineage.IsEmpty || primary.Forks.IsEmpty;
        TimelineFork? fork = first ? null : primary.Forks[^1];
        return Decision.Do(NodeRule.LeaderReportPromoted, $"PostgreSQL is primary on timeline {primary.Timeline}",
            new Propose(new ReportPromoted(lease.Epoch, view.Self, primary.Timeline, fork?.Timeline ?? default, fork?.SwitchLsn ?? default)
            { History = supersedes ? primary.Forks : [] }));
    }

    /// <summary>
    /// Switches of timeline before the newest that the log does not know, or knows otherwise: a promotion whose report was lost, the past of an adopted
    /// cluster, or what another node said of promotions that came to nothing. Without them nobody could tell whether WAL of a timeline that was left there
    /// belongs to the leader's history. What precedes the newest recorded promotion is settled.
    /// </summary>
    private static ImmutableArray<HistoryEntry> UnrecordedHistory(
        ClusterState state, NodeName holder, TimelineHistory primary, ImmutableArray<SwitchNote> notes)
    {
        TimelineId last = state.History.IsEmpty ? default : state.History[^1].Timeline;
        TimelineId settled = state.LatestPromotion?.Timeline ?? default;
        var missing = ImmutableArray.CreateBuilder<HistoryEntry>();
        int earlier = state.Lineage.IsEmpty ? primary.Forks.Length : primary.Forks.Length - 1;
        for (int i = 0; i < earlier; i++)
        {
            TimelineFork fork = primary.Forks[i];
            bool unknown = fork.Timeline > last || (fork.Timeline >= settled && state.Timelines.Contradicts(fork));
            // What follows a switch that the log knows otherwise came from there too.
            if (!unknown && missing.Count == 0) continue;
            SwitchNote? note = notes.FirstOrDefault(known => known.Timeline == fork.Timeline);
            missing.Add(new(fork.Timeline, fork.SwitchLsn, note?.Reason ?? "", note?.UnixMs ?? 0, holder));
        }
        return missing.ToImmutable();
    }

    /// <summary>
    /// A promotion that failed is not tried again here: with a clean stop in between nothing would remember the failure, and the node would go round
    /// for ever. A standby loses nothing when it is killed, and what may have begun to write must be.
    /// </summary>
    private static Decision GiveUpPromotion(NodeView view)
    {
        string reason = $"the promotion failed: {view.Memory.Actions.Last!.Reason}";
        return Decision.Do(NodeRule.LeaderPromotionFailed, $"{reason}; killing PostgreSQL so that another member can take over",
            new Fence { GivesUpStart = reason });
    }

    /// <summary>What comes before the promotion of a standby that has much to apply; null when nothing does, or nothing more.</summary>
    private static Decision? ApplyFirst(NodeView view, StandbyServer standby)
    {
        if (!standby.AppliesLate && CatchUpRules.IsNear(view, standby)) return null;
        // Nothing else points a standby anywhere between its election and its promotion.
        ActionResult? ended = view.Memory.Actions.Last is { Kind: ActionKind.Follow } last && last.Context == ActionContexts.ContextOf(view.State)
            ? last
            : null;
        if (ended is null && standby.AppliesLate)
        {
            return Decision.Do(NodeRule.LeaderEndDelay, "turning off recovery_min_apply_delay to replay the delayed WAL before the promotion",
                new RunAction(new FollowAction(standby.Upstream) { EndsDelay = true }));
        }
        // An agent that was started again does not know of a delay that it ended, only what is left to apply. Where another node can take over it does when the
        // promotion takes too long, which is sooner.
        if (ended is null ? Takeover.IsFailoverPossible(view.State) : !ended.Succeeded) return null;
        bool hasLittle = standby.EndOfWal.IsValid && Lsn.Lag(standby.ReplayLsn, standby.EndOfWal) <= CatchUpRules.LittleWalBytes;
        return hasLittle || standby.Refused is not null || view.NowMs - Math.Max(view.Memory.Replication.Replayed.AtMs, ended?.EndedMs ?? 0) > StandstillMs
            ? null
            : Decision.Wait(NodeRule.LeaderApplyFirst, "this member won the leader election and will be promoted when it has replayed most of its remaining WAL");
    }

    /// <summary>The next step of a winner that cannot be queried; null while the winner waits for PostgreSQL.</summary>
    private static Decision? WithoutSql(NodeView view, LeaderLease lease)
    {
        if (IsPromotedHere(view) || (view.Server is ServerRefusing && !Fitness.MayLeadWithoutSql(view.State, view.Self))) return null;
        if (UnqueryableRules.End(view) is not { } end) return UnqueryableRules.Restart(view, "the promotion");
        // A server that is only slow can still fetch the WAL that it lacks.
        if (view.Server is ServerUnresponsive { LockedBy: null } && !HungServer.IsHung(view)
            && CatchUpRules.Source(view.State)?.EndOfWal > (Lsn)end.Lsn) return null;
        return StayOnTimeline(view, end.Timeline) ?? PromotionChecks.BeforeOrder(view, lease, end.Timeline) ?? PromoteWithoutSql(view, lease, end);
    }

    /// <summary>The synchronous standby names cannot be checked without SQL, so the promotion takes them along.</summary>
    private static Decision PromoteWithoutSql(NodeView view, LeaderLease lease, LocalWalEnd end)
    {
        Decision? first = SyncDecisions.PrepareSynchronous(view, lease);
        if (first is not null && first.Rule != NodeRule.LeaderSyncNames) return first;
        return Decision.Do(NodeRule.LeaderPromote, $"promoting PostgreSQL to primary in epoch {lease.Epoch}, although it cannot be queried",
            new RunAction(TimelineRules.Promotion(view.Observed, lease.Epoch, new(end.Timeline, end.Lsn)) with
            { From = end.Timeline, Names = first is not null ? SyncNames.Blocked : IsAlone(view) ? SyncNames.None : null }));
    }

    /// <summary>Whether the log lets this member commit without a standby.</summary>
    private static bool IsAlone(NodeView view) =>
        view.State.Sync is { Standbys.IsEmpty: true } set && set.Leader == view.Self && !StrictRules.IsStrict(view.State);
}
