using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Failsafe;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Poolers;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Elections;

/// <summary>Decides whether and with which WAL position a member stands in a leader election.</summary>
internal static class ElectionDecisions
{
    /// <summary>The first rule with a decision keeps the member from becoming a new candidate.</summary>
    private static readonly Func<NodeView, Vacancy, Decision?>[] BeforeCandidacy =
    [
        KeepCandidacy,
        StayOutAsNonVoter,
        DeclineIfUnable,
        AwaitPromotionRetry,
        static (view, _) => KeepFailsafePromise(view),
        StayOutInPause,
        static (view, _) => BrokenLoginDecisions.Restart(view),
        static (view, _) => RecoveryDecisions.ResumeArchive(view, null),
        static (view, vacancy) =>
            vacancy.Candidate == view.Self ? RecoveryTargetRules.Restart(view, NodeRule.ElectionRecoveryTarget) : null,
        AwaitArchivedTimeline,
        RaceBackoff,
        YieldToNamedCandidate,
        static (view, _) => AnswerFirst(view),
    ];

    internal static Decision WhenVacant(NodeView view, Vacancy vacancy) =>
        BeforeCandidacy.Select(rule => rule(view, vacancy)).FirstOrDefault(static decision => decision is not null) ?? BecomeCandidate(view, vacancy);

    /// <summary>With priority 0, a member reports its WAL and cannot win.</summary>
    private static int PriorityOf(NodeView view) =>
        RecoveryTargetRules.TargetOf(view) is not null ? 0 : PriorityWithoutTarget(view);

    private static int PriorityWithoutTarget(NodeView view) =>
        FencingDecisions.WhyUnprotected(view) is null && WhyPromotionWaits(view) is null ? TaggedPriority(view) : 0;

    private static int TaggedPriority(NodeView view) =>
        Fitness.IsLastResort(view.State, view.Self) ? Math.Max(1, view.Traits.FailoverPriority) : view.Traits.FailoverPriority;

    private static Decision? KeepCandidacy(NodeView view, Vacancy vacancy)
    {
        if (!vacancy.Stands.TryGetValue(view.Self, out Stand? stand)) return null;
        Decision Withdraw(string reason, string note = "withdrawing from the leader election, because this member's state has changed") =>
            Decision.Do(NodeRule.ElectionWithdraw, note, new Propose(new WithdrawFromElection(vacancy.Id, view.Self, reason)));

        if (view.Verdict.Has(DataFinding.Reverted) != (stand.Continuity == DataContinuity.Reverted))
            return Withdraw("the member's WAL changed after it became a candidate");
        // The candidate of a switchover did not disconnect, and another member may win now.
        if (view.Server is StandbyServer { Upstream: not null } && vacancy.Candidate != view.Self && !RetryRules.FailedHere(view, ActionKind.Follow))
            return DetachForElection();
        // A member that was refused for lag may since have fetched the WAL from the archive.
        if (view.Traits.RestoresFromArchive && view.Server is StandbyServer { Upstream: null } fetching
            && (stand.HasNoLaterWal ? fetching.ReplayLsn : fetching.ReachedLsn) > (Lsn)stand.EndOfWal)
            return Withdraw("the member has fetched more WAL from the archive", "entering the leader election again with the WAL from the archive");
        return WhyOutdated(view, vacancy, stand) is { } change
            ? Withdraw(change)
            : GiveUpTarget(view, vacancy, stand)
                ?? Decision.Wait(NodeRule.ElectionStood, DescribeCandidacy(view.State, vacancy, stand));
    }

    /// <summary>
    /// The operator's recovery target stays, unless the election has no winner and this member would win without it.
    /// The member withdraws for the restart, during which it reports no target. With its priority of 0, it would
    /// otherwise become the source of a substitute while its PostgreSQL is down.
    /// </summary>
    private static Decision? GiveUpTarget(NodeView view, Vacancy vacancy, Stand stand)
    {
        if (vacancy.LastFruitlessIndex < stand.Index
            || RecoveryTargetRules.Restart(view, NodeRule.ElectionRecoveryTarget) is not { } restart)
            return null;
        Stand withoutTarget = stand with { FailoverPriority = PriorityWithoutTarget(view) };
        Vacancy restarted = vacancy with { Stands = vacancy.Stands.SetItem(view.Self, withoutTarget) };
        if (ElectionRules.Judge(view.State, vacancy).Winner is not null
            || ElectionRules.Judge(view.State, restarted).Winner?.Node != view.Self)
            return null;
        WithdrawFromElection withdrawal = new(vacancy.Id, view.Self, "PostgreSQL restarts without its recovery target");
        return restart with { Effects = [new Propose(withdrawal), .. restart.Effects] };
    }

    /// <summary>The answer can take this member out of the synchronous set, which the election must know first.</summary>
    private static Decision? AnswerFirst(NodeView view) =>
        ConnectionAnswers.Pending(view) is not null && view.Data is PresentData data
            && view.State.Sync.Contains(view.Self, data.Incarnation)
            ? Decision.Wait(NodeRule.ElectionAnswerFirst,
                "checking that this member has the WAL that was confirmed in its name")
            : null;

    /// <summary>A refusal appears only after a round without a winner. Until then, more answers may lift it.</summary>
    private static string DescribeCandidacy(ClusterState state, Vacancy vacancy, Stand stand)
    {
        string candidacy = $"this member is a candidate with WAL up to {stand.EndOfWal}";
        if (vacancy.LastFruitlessIndex == 0 || ElectionRules.Judge(state, vacancy) is not { Winner: null } result)
            return $"{candidacy}; waiting for the result of the leader election";
        CandidateVerdict own = result.Verdicts.First(verdict => verdict.Node == stand.Node);
        return $"{candidacy}, but is not eligible: {own.Reason}";
    }

    private static string? WhyOutdated(NodeView view, Vacancy vacancy, Stand stand)
    {
        if (view.Memory.Disks.IsTroubled) return view.Memory.Disks.Reason;
        if (view.Verdict.Revokes(DataUse.Stand) is { } defect) return Describe(defect);
        if (view.Server is StandbyServer { LowLimits.Length: > 0 } low) return RecoveryDecisions.WhyReplayWaits(low);
        if (view.Server is StandbyServer replayed && replayed.Timeline > stand.Timeline)
            return $"the member has replayed WAL of timeline {replayed.Timeline}";
        if (!stand.HasNoLaterWal && (view.Server is StandbyServer standby
            ? LaterWalRules.HasNone(view, standby)
            : LaterWalRules.HasNoneElsewhere(view, stand.Timeline)))
            return "the member has found that it has no WAL of a later timeline";
        if (BrokenLoginDecisions.IsRestartDue(view)) return "all new logins fail, so PostgreSQL restarts first";
        bool mayLead = PriorityOf(view) > 0 && FileAnswerDecisions.MayLead(view, vacancy, stand);
        if (mayLead != stand.FailoverPriority > 0)
        {
            return mayLead ? "the member has become eligible for promotion"
                : (view.Server as ServerRefusing)?.Reason ?? FencingDecisions.WhyUnprotected(view) ?? "nofailover is set";
        }
        bool isStandby = view.Server is StandbyServer || FileAnswerDecisions.End(view)?.Lsn == stand.EndOfWal;
        return isStandby && view.Data is PresentData held && held.Incarnation == stand.Incarnation ? null : "PostgreSQL is no longer running as a standby";
    }

    /// <summary>The election does not wait for a non-voter, so its answer would only add to the Raft log.</summary>
    private static Decision? StayOutAsNonVoter(NodeView view, Vacancy vacancy) =>
        view.State.Peers.GetValueOrDefault(view.Self) is { IsNonVoter: true } own && !NonVoterRules.TakesPartInElections(view.State, own)
            ? ReplicaSources.RestoreWithoutLeader(view, vacancy) ?? Decision.Wait(NodeRule.ElectionDeclined, "a non-voter takes no part in leader elections")
            : null;

    private static Decision? DeclineIfUnable(NodeView view, Vacancy vacancy) =>
        WhyDecline(view) is { } reason ? ReplicaSources.RestoreWithoutLeader(view, vacancy) ?? DeclineOnce(view, vacancy, reason) : null;

    private static Decision? AwaitPromotionRetry(NodeView view, Vacancy vacancy)
    {
        if (ClientRules.IsAsked(view) || WhyPromotionWaits(view) is not { } failure) return null;
        Decision declined = DeclineOnce(view, vacancy, failure);
        return declined.Effects.IsEmpty ? Decision.Wait(NodeRule.ElectionPromotionFailed, failure) : declined;
    }

    private static Decision? KeepFailsafePromise(NodeView view) => FailsafeRules.IsPromised(view)
        ? Decision.Wait(NodeRule.FailsafePromised, $"failsafe mode: this replica confirmed {view.Observed.Failsafe.Promise!.Holder} as primary "
            + "and cannot be a candidate until that acknowledgement expires")
        : null;

    private static Decision? StayOutInPause(NodeView view, Vacancy vacancy)
    {
        if (!view.State.Settings.Pause || vacancy.Candidate == view.Self) return null;
        bool confirmsCandidate = vacancy.Candidate is not null && ClientRules.IsAsked(view)
            && (view.Server is StandbyServer { LowLimits: "" } || UnqueryableRules.WhyStuck(view) is not null);
        return confirmsCandidate ? null : Decision.Wait(NodeRule.PauseNoElection, "the cluster is paused, so there is no automatic failover");
    }

    /// <summary>A member on an earlier timeline would be promoted without the archived WAL of the later one.</summary>
    private static Decision? AwaitArchivedTimeline(NodeView view, Vacancy vacancy)
    {
        if (view is not { Traits.RestoresFromArchive: true, Server: StandbyServer { Upstream: null } or not StandbyServer and { Recovery.End: not null } }
            || !ArchivedWalRules.IsOnEarlierTimeline(view) || ArchivedWalRules.Need(view) == ArchiveNeed.None) return null;
        TimelineId latest = view.State.LatestPromotion!.Timeline;
        bool hasRestarted = view.Memory.Actions.Last is { Kind: ActionKind.Restart } last && last.Context == ActionContexts.ContextOf(view.State);
        return view.Observed.Postgres.SegmentProbe is { IsFound: true } && view.Server.Recovery.FixedTimeline is { IsKnown: true } target
            && target < latest && !hasRestarted
            ? Decision.Do(NodeRule.FollowRecordedTimeline, $"restarting PostgreSQL to fetch timeline {latest} from the WAL archive",
                new RunAction(new RestartAction(null, null)))
            // In synchronous mode, its answer can still confirm a candidate on the later timeline.
            : view.State.Sync.Leader is not null ? null
            : DeclineOnce(view, vacancy, $"this member has not reached timeline {latest}, and the WAL archive may have newer WAL");
    }

    private static Decision? YieldToNamedCandidate(NodeView view, Vacancy vacancy) =>
        YieldRules.StandsAside(view) ? Decision.Wait(NodeRule.ElectionYield, $"waiting for {vacancy.Candidate}, the candidate of the switchover") : null;

    private static Decision BecomeCandidate(NodeView view, Vacancy vacancy)
    {
        int priority = PriorityOf(view);
        switch (view.Server)
        {
            case ServerStopped when RetryRules.TooSoonHere(view, ActionKind.StartStandby) && !RestoreCommandRules.RetriesAtOnce(view):
                return DeclineOnce(view, vacancy, $"PostgreSQL does not start: {RetryRules.AttemptsOf(view, ActionKind.StartStandby)!.Reason}");
            case ServerStopped when Yields(view, vacancy):
                return Decision.Wait(NodeRule.ElectionYield, "waiting for the leader election before starting PostgreSQL as a standby");
            case ServerStopped when FormerWalRules.BeforeStart(view, NodeRule.ElectionReadWal) is { } read:
                return read;
            case ServerStopped:
                return Decision.Do(NodeRule.ElectionRecover, "starting PostgreSQL as a standby to find its last WAL position for the leader election",
                    new RunAction(new StartStandbyAction(null)));
            // It would end in its promotion. Every standby of the same primary waits like this one: each restarts itself, or nobody could be elected.
            case StandbyServer { LowLimits.Length: > 0 } low:
                return RetryRules.TooSoon(view, ActionKind.Restart)
                    ? DeclineOnce(view, vacancy, $"{RecoveryDecisions.WhyReplayWaits(low)}, and the restart failed: {RetryRules.AttemptsOf(view, ActionKind.Restart)!.Reason}")
                    : Decision.Do(NodeRule.ElectionLowLimits, $"{RecoveryDecisions.WhyReplayWaits(low)}; restarting PostgreSQL with the primary's values before the leader election",
                        new RunAction(new RestartAction(null, null)));
            // What it receives after it has stood could still be acknowledged, and whoever wins by what it stood with would not have it.
            case StandbyServer { Upstream: { } upstream } when RetryRules.FailedHere(view, ActionKind.Follow) && MayFormerWrite(view, vacancy):
                return RetryRules.TooSoonHere(view, ActionKind.Follow)
                    ? Decision.Wait(NodeRule.PledgeDetachFailed,
                        $"not a candidate yet: the previous leader's lease may still be valid, and disconnecting from {upstream} failed: {RetryRules.WhyLater(view, ActionKind.Follow)}")
                    : CommonDecisions.Detach(NodeRule.ElectionDetach, $"disconnecting replication from {upstream} before the leader election, because the previous leader's lease may still be valid");
            case StandbyServer { Upstream: not null } attached when !RetryRules.FailedHere(view, ActionKind.Follow)
                && !(IsSoleCandidate(view, vacancy) && (view.SeenBeforeVacancy || attached.EndOfWal > vacancy.RequiredLsn)):
                return DetachForElection();
            case StandbyServer seen when view.SeenBeforeVacancy && !(IsSoleCandidate(view, vacancy) && HasReplayedShutdown(view, vacancy, seen)):
                return Decision.Wait(NodeRule.ElectionLookAgain, "checking the WAL position again, because the previous primary may have sent more WAL during its shutdown");
            case StandbyServer server when EndToStandWith(view, server) is { IsValid: true } present:
                if (LaterWalRules.ReadFirst(view, server.Timeline) is { } first) return first;
                var data = (PresentData)view.Data;
                Lsn<ProvenEnd> end = LaterWalRules.EndOf(view, server, FormerWalRules.EndOf(view, server.Timeline, present));
                if (LaterWalRules.WhyDeclines(view, server.Timeline, end) is { } later) return DeclineOnce(view, vacancy, later);
                return Decision.Do(NodeRule.ElectionStand, $"entering the leader election with timeline {server.Timeline} and WAL up to {end}",
                    new Propose(new StandForElection(vacancy.Id, view.Self, data.Incarnation, server.Timeline, end,
                        server.ReplayLsn, priority, server.History)
                    { Continuity = ContinuityOf(view), HasNoLaterWal = LaterWalRules.HasNone(view, server) }));
            // A replay that has stopped at its target never shows the end of the WAL.
            case StandbyServer when vacancy.LastFruitlessIndex > 0
                && RecoveryTargetRules.Restart(view, NodeRule.ElectionRecoveryTarget) is { } restart:
                return restart;
            case StandbyServer:
                return AwaitRecovery(view, vacancy, NodeRule.ElectionEndUnknown, "PostgreSQL is still replaying WAL, so its last WAL position is not known yet");
            default:
                return FileAnswerDecisions.Decide(view, vacancy, priority, ContinuityOf(view))
                    ?? AwaitRecovery(view, vacancy, NodeRule.ElectionRecovering, "PostgreSQL is not ready for the leader election yet");
        }
    }

    /// <summary>The winner, or a former winner that comes back, may be promoted under the timeline number that the next one takes too.</summary>
    private static Decision DetachForElection() =>
        CommonDecisions.Detach(NodeRule.ElectionDetach, "disconnecting replication before the leader election, to avoid receiving WAL from an unrecorded promotion");

    /// <summary>
    /// Whether only this member can win, after a clean shutdown of the primary. No WAL follows the shutdown checkpoint until this
    /// member is promoted, so the member need not disconnect once it has that checkpoint.
    /// </summary>
    private static bool IsSoleCandidate(NodeView view, Vacancy vacancy) => YieldRules.SoleCandidate(view.State, vacancy) == view.Self;

    /// <summary>Whether this member must check its WAL position again before it can stand.</summary>
    internal static bool NeedsLook(NodeView view) =>
        view is { SeenBeforeVacancy: true, State.Vacancy: { } vacancy } && !YieldRules.StandsAside(view) && view.Server switch
        {
            ServerStopped => !Yields(view, vacancy),
            StandbyServer seen => !(IsSoleCandidate(view, vacancy) && HasReplayedShutdown(view, vacancy, seen)),
            _ => true,
        };

    private static bool HasReplayedShutdown(NodeView view, Vacancy vacancy, StandbyServer server) =>
        server.Timeline == view.State.LatestPromotion?.Timeline && server.ReplayLsn > vacancy.RequiredLsn && server.EndOfWal > vacancy.RequiredLsn;

    /// <summary>A former primary that starts after the election can follow the winner at once, and takes no resources from the promotion.</summary>
    private static bool Yields(NodeView view, Vacancy vacancy) =>
        vacancy.FormerHolder == view.Self && vacancy.LastFruitlessIndex == 0 && view.NowMs - view.Observed.Raft.Timers.VacancyAtMs < YieldRules.YieldMs
        && (vacancy.Candidate is { } candidate
            ? vacancy.Reason == VacancyReason.Switchover && candidate != view.Self
            : vacancy.Reason == VacancyReason.StartFailed);

    /// <summary>A member whose promotion failed stays out of elections for a while, so that slower candidates get their turn.</summary>
    private static string? WhyPromotionWaits(NodeView view) =>
        RetryRules.TooSoon(view, ActionKind.Promote) ? $"the last promotion of this member failed: {RetryRules.WhyLater(view, ActionKind.Promote)}" : null;

    private static DataContinuity ContinuityOf(NodeView view) =>
        view.Verdict.Defects.Select(static defect => defect.Finding.Continuity).FirstOrDefault(static told => told is not null)
        ?? (view.Memory.Replication.Continuity.HasStreamed ? DataContinuity.Continuous : DataContinuity.Restarted);

    /// <summary>
    /// The end of a standby's WAL. One that applies late would have to apply everything to know it, and where it is the only member it competes with nobody.
    /// A standby with a slow <c>restore_command</c> never shows that it waits for WAL, so its files tell the end.
    /// </summary>
    private static Lsn<ProvenEnd> EndToStandWith(NodeView view, StandbyServer server) =>
        server.EndOfWal.IsValid ? server.EndOfWal
        : RecoveryDecisions.AppliesLate(view.State) ? ((Lsn)server.ReplayLsn).As<ProvenEnd>()
        : server.Recovery.End is { } end && end.Timeline == server.Timeline ? Lsn.Max(end.Lsn, server.ReplayLsn).As<ProvenEnd>()
        : default;

    /// <summary>Whether a primary for the end of whose lease this election did not wait may still acknowledge commits.</summary>
    private static bool MayFormerWrite(NodeView view, Vacancy vacancy) =>
        vacancy.Former is { } former && view.NowMs - view.Observed.Raft.Timers.VacancyAtMs < former.TtlMs;

    /// <summary>
    /// <c>primary_race_backoff</c>: a primary whose WAL still arrives lives, and only its agent is unresponsive. As long as that lasts, at most for
    /// the configured time, nobody stands; and for one <c>loop_wait</c> in any case, because what arrived last says nothing yet. What was released
    /// after a verified stop, or is asked for by an operator, needs no such doubt.
    /// </summary>
    private static Decision? RaceBackoff(NodeView view, Vacancy vacancy)
    {
        DynamicConfiguration settings = view.State.Settings;
        if (settings.PrimaryRaceBackoffMs <= 0 || vacancy.Reason != VacancyReason.LeaseExpired || vacancy.Candidate is not null) return null;
        if (settings.Pause || settings.IsStandbyCluster || view.Server is not StandbyServer || view.Memory.Replication.WalArrived.AtMs == 0) return null;
        long leftMs = view.Observed.Raft.Timers.VacancyAtMs + settings.PrimaryRaceBackoffMs - view.NowMs;
        bool advancing = view.Server is StandbyServer { IsStreaming: true } && view.NowMs - view.Memory.Replication.WalArrived.AtMs <= settings.LoopWaitMs;
        return leftMs > 0 && (advancing || leftMs > settings.PrimaryRaceBackoffMs - settings.LoopWaitMs)
            ? Decision.Wait(NodeRule.ElectionRaceBackoff, $"waiting another {leftMs} ms (primary_race_backoff), because WAL from the previous primary may still arrive")
            : null;
    }

    private static string? WhyDecline(NodeView view) => view.Data switch
    {
        NoData => "the data directory is empty",
        UnfinishedData unfinished => $"the data directory is incomplete: the {unfinished.Work} operation was interrupted",
        UnusableData unusable => unusable.Reason,
        _ when view.Memory.Disks.IsTroubled => view.Memory.Disks.Reason,
        _ when view.Verdict.Forbids(DataUse.Stand) is { } defect => Describe(defect),
        _ when TaggedPriority(view) <= 0 && !ClientRules.IsAsked(view) => "nofailover is set",
        _ => ClientRules.IsAsked(view) ? null : FencingDecisions.WhyUnprotected(view),
    };

    private static string Describe(DataDefect defect) => $"{defect.Reason}; {defect.Finding.Advice}";

    internal static Decision DeclineOnce(NodeView view, Vacancy vacancy, string reason)
    {
        if (vacancy.Declines.TryGetValue(view.Self, out Decline? known) && known.Reason == reason)
            return Decision.Wait(NodeRule.ElectionDeclined, reason);
        Incarnation incarnation = view.Data is PresentData data ? data.Incarnation : default;
        return Decision.Do(NodeRule.ElectionDecline, reason, new Propose(new DeclineElection(vacancy.Id, view.Self, incarnation, reason)));
    }

    /// <summary>After one ttl the member declines, so that the reason is visible. It still stands as soon as it can.</summary>
    private static Decision AwaitRecovery(NodeView view, Vacancy vacancy, NodeRule rule, string reason) =>
        RecoveryDecisions.BypassArchive(view, null) ?? (view.NowMs - view.Observed.Raft.Timers.VacancyAtMs > view.State.Settings.TtlMs
            ? DeclineOnce(view, vacancy, $"{reason}; see the PostgreSQL log of {view.Self}")
            : Decision.Wait(rule, reason));
}
