using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Vacancy NewVacancy(
        ApplyContext context, VacancyReason reason, Grounds why, LeaderLease? former, Lsn<CheckpointStart> shutdownLsn, NodeName? candidate, Lsn lastLsn) =>
        new(new(context.State.Generation, context.Index), reason, why.Bounded(), former?.Holder, candidate, shutdownLsn, lastLsn,
            ImmutableSortedDictionary<NodeName, Stand>.Empty, ImmutableSortedDictionary<NodeName, Decline>.Empty,
            BarredAfter(reason, former), 0, 0)
        { FormerEpoch = former?.Epoch ?? default, Former = StillRunning(reason, former) };

    /// <summary>An election that does not wait for the lease leaves it running; so does one whose winner loses leadership before that end.</summary>
    private static RunningLease? StillRunning(VacancyReason reason, LeaderLease? former) => reason != VacancyReason.StandbysDetached || former is null
        ? former?.Former
        : new(former.Epoch, former.LastRenewalIndex, Math.Max(former.TtlMs, former.Former?.TtlMs ?? 0));

    /// <summary>Who failed stays barred through further vacancies until somebody was promoted, which empties the lease's set.</summary>
    private static ImmutableSortedSet<NodeName> BarredAfter(VacancyReason reason, LeaderLease? former)
    {
        if (former is null) return ImmutableSortedSet<NodeName>.Empty;
        return reason is VacancyReason.PromotionFailed or VacancyReason.StartFailed ? former.Barred.Add(former.Holder) : former.Barred;
    }

    /// <summary>The move of an answer: what a node said last, and by which proposal.</summary>
    private static string Answer(ApplyContext context, ClusterTrigger trigger, Vacancy vacancy, NodeName node, Stand? stand, Decline? decline) =>
        context.Move(trigger, new Vacant(vacancy with
        {
            Stands = stand is null ? vacancy.Stands.Remove(node) : vacancy.Stands.SetItem(node, stand),
            Declines = decline is null ? vacancy.Declines.Remove(node) : vacancy.Declines.SetItem(node, decline),
            NewestAnswers = vacancy.NewestAnswers.SetItem(node, context.Id),
            LastAnswerIndex = context.Index,
        }));

    private static Outcome Stand(ApplyContext context, StandForElection c)
    {
        if (context.Ask(ClusterTrigger.Stand) is { } refusal) return refusal;
        if (c.HasNoLaterWal && RefuseBelowEvidenceLevel(context) is { } early) return early;
        Vacancy vacancy = context.State.Vacancy!;
        var stand = new Stand(context.Id, c.Node, c.Incarnation, c.Timeline, c.EndOfWal, c.ReplayLsn, c.FailoverPriority, c.History, context.Index)
        { Continuity = c.Continuity, HasNoLaterWal = c.HasNoLaterWal };
        string rule = Answer(context, ClusterTrigger.Stand, vacancy, c.Node, stand, null);
        if (Lineages.Unexplained(context.State, stand) is not null) ChangeMember(context, c.Node, member => member with { PromotedByHand = c.Incarnation });
        context.Record(rule, new NodeStood(vacancy.Id, c.Node, c.Timeline, c.EndOfWal, c.FailoverPriority));
        return CloseWhenAnswered(context);
    }

    private static Outcome Decline(ApplyContext context, DeclineElection c)
    {
        if (context.Ask(ClusterTrigger.Decline) is { } refusal) return refusal;
        Vacancy vacancy = context.State.Vacancy!;
        string reason = Limits.Brief(c.Reason);
        string rule = Answer(context, ClusterTrigger.Decline, vacancy, c.Node, null, new(c.Node, c.Incarnation, reason, context.Index));
        context.Record(rule, new NodeDeclined(vacancy.Id, c.Node, reason));
        return CloseWhenAnswered(context);
    }

    private static Outcome Withdraw(ApplyContext context, WithdrawFromElection c)
    {
        if (context.Ask(ClusterTrigger.Withdraw) is { } refusal) return refusal;
        Vacancy vacancy = context.State.Vacancy!;
        bool answered = vacancy.HasAnswered(c.Node);
        // Noted even when there is nothing to withdraw yet: the stand may still be on its way, and must not count when it arrives.
        string rule = Answer(context, ClusterTrigger.Withdraw, vacancy, c.Node, null, null);
        if (answered) context.Record(rule, new NodeWithdrew(vacancy.Id, c.Node, Grounds.Said(Limits.Brief(c.Reason))));
        return context.Accept();
    }

    /// <summary>Whether it ends with a winner or without: the conditions are the same.</summary>
    private static Outcome Close(ApplyContext context) => context.Ask(ClusterTrigger.CloseFruitless) ?? Conclude(context, context.State.Vacancy!);

    /// <summary>
    /// Closes as soon as nobody is left to wait for: the named candidate, or else every registered data member but the former holder and those that are
    /// fenced, has answered.
    /// </summary>
    private static Outcome CloseWhenAnswered(ApplyContext context)
    {
        Vacancy vacancy = context.State.Vacancy!;
        if (vacancy.Candidate is { } candidate)
        {
            if (!vacancy.HasAnswered(candidate)) return context.Accept();
            // Where others must confirm what it has, they are waited for too.
            bool needsOthers = context.State is { FeatureLevel: >= FeatureLevels.SynchronousLevel, Sync.Quorum: > 0 } && vacancy.Stands.ContainsKey(candidate);
            return needsOthers && !HaveAllAnswered(context.State, vacancy) && ElectionRules.Judge(context.State, vacancy).Winner is null
                ? context.Accept()
                : Conclude(context, vacancy);
        }
        // In pause nobody is elected but a named candidate: the answers are kept for the resume.
        return context.State.Settings.Pause || !HaveAllAnswered(context.State, vacancy) ? context.Accept() : Conclude(context, vacancy);
    }

    private static bool HaveAllAnswered(ClusterState state, Vacancy vacancy)
    {
        foreach (Peer peer in state.Peers.Values)
        {
            if (!NonVoterRules.TakesPartInElections(state, peer) || peer.Name == vacancy.FormerHolder || Fitness.IsFenced(state, peer.Name)) continue;
            if (!vacancy.HasAnswered(peer.Name)) return false;
        }
        return true;
    }

    private static Outcome Conclude(ApplyContext context, Vacancy vacancy)
    {
        ElectionResult result = ElectionRules.Judge(context.State, vacancy);
        if (result.Winner is not { } winner)
        {
            // In pause there is nobody else whom a narrowing that lapsed would let in: the candidate may only be slow.
            bool lapses = vacancy.Candidate is not null && !context.State.Settings.Pause;
            string fruitless = context.Move(ClusterTrigger.CloseFruitless, new Vacant(vacancy with
            {
                Candidate = lapses ? null : vacancy.Candidate,
                LastFruitlessIndex = context.Index,
            }));
            bool somethingNew = vacancy.LastFruitlessIndex == 0 || vacancy.LastAnswerIndex > vacancy.LastFruitlessIndex || lapses;
            if (somethingNew)
                context.Record(fruitless,
                    new ElectionFruitless(vacancy.Id, result.Verdicts, lapses ? vacancy.Candidate : null) { Unanswered = Unanswered(context.State, vacancy) });
            return context.Accept();
        }

        // A substitute must reach the position of the candidate that it replaces.
        Stand proven = result.Replaced ?? winner;
        Stand caughtUp = proven.EndOfWal > winner.EndOfWal ? winner with { EndOfWal = proven.EndOfWal } : winner;
        // The former leader's position stays the measure of lag until the winner is promoted; a series of failed winners must not lower it.
        Lsn? commonEnd = SupersedingRules.Applies(context.State, winner) ? SupersedingRules.CommonEnd(context.State, winner) : null;
        LeaderLease lease = NewLease(context, winner.Node, winner.Id, Lsn.Max(commonEnd ?? caughtUp.EndOfWal, vacancy.LastLeaderLsn)) with
        {
            Barred = vacancy.Barred,
            Former = vacancy.Former,
            SupersedingTimeline = commonEnd is null ? null : winner.Timeline,
            ElectedWal = WalGapRules.ElectedWith(context.State, vacancy, caughtUp, result.Replaced is not null),
        };
        string rule = context.Move(ClusterTrigger.Elect, new Elected(lease));
        context.Record(
            rule, new LeaderElected(vacancy.Id, winner.Node, lease.Epoch, result.Verdicts)
            {
                Unanswered = Unanswered(context.State, vacancy),
                Follows = context.State.IsStandbyCluster,
                Continuity = winner.Continuity,
                ForkLsn = commonEnd ?? Lineages.ForkOf(context.State, winner),
                AbandonedTimeline = commonEnd is null ? null : context.State.LatestPromotion!.Timeline,
                WalSource = ElectionRules.WalSource(context.State, vacancy, caughtUp)
                    ?? (proven.EndOfWal > winner.EndOfWal ? proven.Node : null),
                ChecksWal = lease.ElectedWal is not null,
                ConfirmedBy = ElectionRules.Confirmations(context.State, vacancy, proven),
            });
        NoteWinner(context, winner);
        ForgetConnections(context);
        NotePlacement(context, vacancy);
        if (context.State.Sync.Leader is not null) context.MoveSyncSet(SyncSetTrigger.Elect, () => TakenOver(context, proven));
        if (context.State.Handover is { } request && IsSettledBy(request, vacancy, winner.Node))
            context.MoveHandover(HandoverTrigger.Elect, null, new HandoverCleared(request.RequestIndex, Why.CandidateElected.Of(winner.Node)));
        return context.Accept();
    }

    /// <summary>
    /// The synchronous set of a winner that has not acknowledged anything yet: whoever could win before still can, should the winner fail. It has every
    /// acknowledged commit, and so has the former primary, which takes its place among the standbys; the others lack no more than before.
    /// </summary>
    private static SyncState TakenOver(ApplyContext context, Stand winner)
    {
        SyncState sync = context.State.Sync;
        SyncState alone = new(winner.Node, [], 0, context.Index) { LeaderIncarnation = winner.Incarnation };
        // Who won although it may miss commits leaves nobody who agrees with it.
        if (context.State.FeatureLevel < FeatureLevels.SynchronousLevel || !sync.Covers(winner.Node, winner.Incarnation)
            || !DataVerdict.Of(context.State, winner).IsComplete) return alone;
        if (sync.Leader == winner.Node) return sync with { Version = context.Index };
        return alone with { Standbys = sync.StandbysUnder(winner.Node), Quorum = sync.Quorum };
    }

    /// <summary>Registered nodes with data that neither stood nor declined, by name.</summary>
    private static ImmutableArray<NodeName> Unanswered(ClusterState state, Vacancy vacancy) =>
    [
        .. state.Peers.Values.Where(peer => NonVoterRules.TakesPartInElections(state, peer)
                && !vacancy.HasAnswered(peer.Name))
            .Select(static peer => peer.Name),
    ];

    /// <summary>
    /// Whether an election leaves nothing of a request to do: it was for now, it caused the vacancy, or it speaks of another leader than the winner.
    /// </summary>
    private static bool IsSettledBy(HandoverRequest request, Vacancy vacancy, NodeName winner) =>
        request.ScheduledAtUnixMs is null
        || vacancy.Reason is VacancyReason.Switchover or VacancyReason.Failover
        || request.Candidate == winner
        || (request.Leader is { } named && named != winner);

    private static LeaderLease NewLease(ApplyContext context, NodeName holder, CommandId grantedBy, Lsn lastLsn) =>
        new(holder, new(context.State.Generation, context.Index), context.State.Settings.TtlMs, context.Index, grantedBy, false, false, lastLsn, [],
            ImmutableSortedSet<NodeName>.Empty)
        { RenewedUnixMs = context.UnixMs };

    /// <summary>
    /// The return to <c>preferred_site</c> must not undo an operator's choice. A switchover within another operation or
    /// within a shutdown is no such choice.
    /// </summary>
    private static void NotePlacement(ApplyContext context, Vacancy vacancy)
    {
        ClusterState state = context.State;
        if (state.Settings.Sites.Preferred is null) return;
        bool isChosen = state.Handover is { } request && vacancy.Candidate == state.Leader
            && (vacancy.Reason != VacancyReason.Shutdown || request.Candidate is not null)
            && (state.Operation is not { } running || running.StepIndex != request.RequestIndex || running.Kind == Operation.Switchover);
        context.State = state with { IsPlacedByOperator = SiteChoice.IsAway(state) && (isChosen || state.IsPlacedByOperator) };
    }
}
