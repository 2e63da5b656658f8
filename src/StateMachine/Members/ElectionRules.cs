using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>How an election would end now.</summary>
/// <param name="Winner">The winner, or null when nobody may lead.</param>
/// <param name="Verdicts">Everybody who answered: eligible ones best first, then the refused by name.</param>
public sealed record ElectionResult(Stand? Winner, ImmutableArray<CandidateVerdict> Verdicts)
{
    /// <summary>The best candidate, if the winner is its substitute (<see cref="SubstituteRules"/>); otherwise null.</summary>
    public Stand? Replaced { get; init; }
}

/// <summary>Judges the candidates of an election. <see cref="Takeover"/> predicts an election with the same function.</summary>
public static class ElectionRules
{
    /// <summary>The first refusal is recorded in the Raft log, so the order must not change.</summary>
    private static readonly Func<ClusterState, Vacancy, Stand, (VerdictRule Rule, Grounds Why)?>[] Checks =
    [
        NamedCandidateRefusal,
        static (state, vacancy, _) => vacancy.Candidate is null && state.Settings.Pause ? (VerdictRule.Paused, Why.Paused.Of()) : null,
        static (state, _, stand) => state.Restored is { } restored && !Fitness.IsWanted(state, stand.Node)
            ? (VerdictRule.Restored, Why.RestoredByHand.Of(restored.Name))
            : null,
        static (state, _, stand) => stand.FailoverPriority <= 0 && Fitness.HasRecoveryTarget(state, stand.Node)
            ? (VerdictRule.RecoveryTarget, Why.RecoveryTarget.Of())
            : null,
        static (state, _, stand) => stand is { FailoverPriority: <= 0, IsFromFiles: true } && state.FeatureLevel >= FeatureLevels.FileAnswerLevel
            && state.Members.GetValueOrDefault(stand.Node) is { } member && Fitness.RejectsAgent(member.Report)
            ? (VerdictRule.RejectsAgent, Why.RejectsAgent.Of())
            : null,
        static (state, _, stand) => WalGapRules.Refusal(state, stand),
        static (state, _, stand) => DataVerdict.Of(state, stand).Forbids(DataUse.Win, DataFinding.Diverged)
            ? (VerdictRule.Lineage, Why.Diverged.Of())
            : null,
        static (_, _, stand) => stand.FailoverPriority <= 0 ? (VerdictRule.NoFailover, Why.NoFailover.Of(stand.FailoverPriority)) : null,
        static (state, _, stand) => Fitness.Reverted(DataVerdict.Of(state, stand)) ?? Fitness.Reverted(DataVerdict.Of(state, stand.Node)),
        static (state, _, stand) => Fitness.Refusal(state, stand.Node, stand.Incarnation),
        QuorumRefusal,
        LineageRefusal,
        static (state, _, stand) => Lineages.Unexplained(state, stand),
        LagRefusal,
    ];

    /// <summary>Judges an open election.</summary>
    public static ElectionResult Judge(ClusterState state, Vacancy vacancy)
    {
        List<Stand> eligible = [];
        List<CandidateVerdict> refused = [];
        foreach (Stand stand in vacancy.Stands.Values)
        {
            if (Refusal(state, vacancy, stand) is { } refusal && !HasEveryAcknowledgedCommit(state, vacancy, stand))
                refused.Add(Verdict(stand, false, refusal.Rule, refusal.Why));
            else eligible.Add(stand);
        }
        bool IsWorkedOn(Stand stand) => state.Members.GetValueOrDefault(stand.Node) is { Maintenance: not null };
        if (eligible.Find(stand => !SupersedingRules.Applies(state, stand)) is { } current)
        {
            RefuseUnlessAlone(eligible, refused, stand => SupersedingRules.Applies(state, stand) && !Fitness.AcceptsDataLoss(state, stand.Node),
                VerdictRule.Lineage, Why.NewerTimelineAwaited.Of(current.Node));
        }
        RefuseUnlessAlone(eligible, refused, stand => vacancy.Barred.Contains(stand.Node), VerdictRule.Barred, Why.FailedBefore.Of());
        RefuseUnlessAlone(eligible, refused, IsWorkedOn, VerdictRule.Maintenance, Why.InMaintenance.Of());
        foreach (Decline decline in vacancy.Declines.Values)
            refused.Add(new(decline.Node, false, VerdictRule.Declined, Grounds.Said(decline.Reason), default, default, 0));

        var order = new CandidateOrder(state, vacancy.FormerHolder, isPlanned: false);
        eligible.Sort((left, right) => order.Compare(left, right) is not 0 and var result ? result : left.Node.CompareTo(right.Node));
        Stand? best = eligible.FirstOrDefault() ?? BestSource(state, vacancy, order);
        Stand? substitute = best is null ? null : SubstituteRules.For(state, vacancy, best);
        if (substitute is not null)
        {
            refused.RemoveAll(verdict => verdict.Node == substitute.Node || verdict.Node == best!.Node);
            refused.Add(best!.FailoverPriority > 0
                ? Verdict(best, false, VerdictRule.Collations, Why.OtherLibraries.Of(substitute.Node))
                : Verdict(best, false, VerdictRule.Source, Why.OnlySource.Of(substitute.Node)));
            eligible = [substitute, .. eligible.Except([best, substitute])];
        }
        refused.Sort(static (left, right) => left.Node.CompareTo(right.Node));
        var verdicts = ImmutableArray.CreateBuilder<CandidateVerdict>(eligible.Count + refused.Count);
        for (int i = 0; i < eligible.Count; i++)
            verdicts.Add(Verdict(eligible[i], true, VerdictRule.Eligible, i == 0 ? Why.Won.Of() : order.WhyBehind(best!, eligible[i])));
        verdicts.AddRange(refused);
        return new(eligible.Count > 0 ? eligible[0] : null, verdicts.ToImmutable()) { Replaced = substitute is null ? null : best };
    }

    /// <summary>
    /// The member that would win but for its priority of 0, or null. A member with a recovery target has its own rule:
    /// it restarts without the target.
    /// </summary>
    private static Stand? BestSource(ClusterState state, Vacancy vacancy, CandidateOrder order) =>
        state.FeatureLevel < FeatureLevels.FileAnswerLevel ? null : vacancy.Stands.Values
            .Where(stand => stand.FailoverPriority <= 0 && !Fitness.HasRecoveryTarget(state, stand.Node)
                && Refusal(state, vacancy, stand with { FailoverPriority = 1 }) is null)
            .Order(order)
            .FirstOrDefault();

    /// <summary>Whether a candidate passes every check except those that ask how much WAL it has.</summary>
    internal static bool LacksOnlyWal(ClusterState state, Vacancy vacancy, Stand stand) =>
        Refusal(state with { Sync = SyncState.None }, vacancy with { LastLeaderLsn = default }, stand) is null;

    /// <summary>
    /// The source for <see cref="Elections.CatchUpRules"/>, or null. Streaming overwrites the winner's last WAL segment, so the
    /// source must pass every check of an election except for membership in the synchronous set.
    /// </summary>
    internal static NodeName? WalSource(ClusterState state, Vacancy vacancy, Stand winner)
    {
        if (winner.Continuity == DataContinuity.Diverged) return null;
        if (state is { FeatureLevel: >= FeatureLevels.ReplayLevel, IsStandbyCluster: false, Sync.Leader: null }) return FurthestReplica(state, vacancy, winner);
        if (state is not { FeatureLevel: >= FeatureLevels.DataSafetyLevel, IsStandbyCluster: false } || !StrictRules.IsStrict(state, winner.Node)
            || state.Sync.Leader is null || winner.Timeline != state.LatestPromotion?.Timeline) return null;
        Stand? nearest = vacancy.Stands.Values
            .Where(other => other.Node != winner.Node && other.Timeline == winner.Timeline && other.History.SequenceEqual(winner.History)
                && other.Continuity == DataContinuity.Continuous
                && state.Members.GetValueOrDefault(other.Node) is { } member && member.Report.CanBeSynchronous
                && LacksOnlyWal(state, vacancy, other))
            .MinBy(static other => (Lsn)other.EndOfWal);
        return nearest is not null && nearest.EndOfWal > winner.EndOfWal ? nearest.Node : null;
    }

    /// <summary>
    /// In asynchronous mode, a replica that cannot be elected may have commits that the winner lacks. A member reports a
    /// flushed position only for WAL of the recorded timelines, but may since have followed a promotion that is still unrecorded.
    /// </summary>
    private static NodeName? FurthestReplica(ClusterState state, Vacancy vacancy, Stand winner) =>
        vacancy.Candidate is not null || winner.Timeline != state.LatestPromotion?.Timeline || Fitness.AcceptsDataLoss(state, winner.Node)
        || state.PendingPromotions is { IsEmpty: false } ? null
        : state.Members.Values
            .Where(member => member.Name != winner.Node
                && member is { Presence: MemberPresence.Alive, Fence: null, HighWater.Position: var end }
                && member.Report is { State: PostgresState.Running, Role: PostgresRole.Replica, DiskTrouble: "" }
                && MayBeSource(state, member.Name)
                && member.Report.Flushed == end && end.Timeline == winner.Timeline && end.Lsn > (Lsn)winner.EndOfWal)
            .MaxBy(static member => member.HighWater!.Position.Lsn)?.Name;

    /// <summary>Below feature level 11, a finding that a member reports as a problem does not count here.</summary>
    private static bool MayBeSource(ClusterState state, NodeName node) =>
        DataVerdict.Of(state, node).Revokes(DataUse.Source) is not { } defect
        || (state.FeatureLevel < FeatureLevels.StoredEvidenceLevel && defect.Finding.Code is not null);

    private static CandidateVerdict Verdict(Stand stand, bool eligible, VerdictRule rule, Grounds why) =>
        new(stand.Node, eligible, rule, why, stand.Timeline, stand.EndOfWal, stand.FailoverPriority);

    /// <summary>
    /// Whether a member outside of the synchronous set may lead because it provably has every acknowledged commit, while the set is in doubt. It has them if it
    /// has the primary's shutdown checkpoint. It also has them if it has more WAL than an eligible member that was restarted, whose data may be a snapshot that
    /// is too recent for its high-water mark to show. And it has them if it has all WAL with which a winner with a gap
    /// was elected.
    /// </summary>
    private static bool HasEveryAcknowledgedCommit(ClusterState state, Vacancy vacancy, Stand stand)
    {
        SyncState sync = state.Sync;
        if (state.FeatureLevel < FeatureLevels.DataSafetyLevel || sync.Leader is null || sync.Covers(stand.Node, stand.Incarnation)
            || !LacksOnlyWal(state, vacancy, stand)) return false;
        bool HasLostData(SyncMember member) =>
            state.Members.GetValueOrDefault(member.Node)?.Report is { } report && (report.IsReverted || report.Incarnation != member.Incarnation);
        if (WalGapRules.Closes(state, vacancy, stand)) return true;
        if (HasShutdown(state, vacancy, stand) && sync.Standbys.Any(HasLostData)) return true;
        return vacancy.Stands.Values.Any(other => other.Continuity == DataContinuity.Restarted && other.Timeline == stand.Timeline
            && other.EndOfWal < stand.EndOfWal && sync.Covers(other.Node, other.Incarnation) && Refusal(state, vacancy, other) is null);
    }

    /// <summary>Whether an operator accepted data loss for the node after the primary had stopped, and so knew that the node cannot catch up.</summary>
    private static bool IsLossAcceptedSince(ClusterState state, Vacancy vacancy, NodeName node) =>
        state.FeatureLevel >= FeatureLevels.DataSafetyLevel && Fitness.AcceptsDataLoss(state, node) && state.Handover!.RequestIndex > vacancy.Id.Index;

    private static (VerdictRule Rule, Grounds Why)? Refusal(ClusterState state, Vacancy vacancy, Stand stand) =>
        Checks.Select(check => check(state, vacancy, stand)).FirstOrDefault(static refusal => refusal is not null);

    private static (VerdictRule, Grounds)? NamedCandidateRefusal(ClusterState state, Vacancy vacancy, Stand stand)
    {
        if (vacancy.Candidate is not { } candidate) return null;
        return stand.Node != candidate ? (VerdictRule.Narrowed, Why.OpenToAnother.Of(candidate)) : ShutdownRefusal(state, vacancy, stand);
    }

    /// <summary>A named candidate needs all WAL of a primary that stopped cleanly.</summary>
    internal static (VerdictRule Rule, Grounds Why)? ShutdownRefusal(ClusterState state, Vacancy vacancy, Stand stand)
    {
        Lsn<ProvenEnd> shared = Lineages.SharedEnd(state, stand);
        return vacancy.RequiredLsn.IsValid && shared <= vacancy.RequiredLsn && !IsLossAcceptedSince(state, vacancy, stand.Node)
            ? (VerdictRule.ShutdownLsn, Why.ShutdownNotReached.Of(shared, vacancy.RequiredLsn))
            : null;
    }

    /// <summary>In quorum mode enough of the synchronous set must have answered without being ahead.</summary>
    private static (VerdictRule, Grounds)? QuorumRefusal(ClusterState state, Vacancy vacancy, Stand stand)
    {
        SyncState sync = state.Sync;
        if (sync.Quorum == 0 || sync.Leader is not { } leader || (stand.Node == leader && stand.Incarnation == sync.LeaderIncarnation)) return null;
        if (state.FeatureLevel >= FeatureLevels.SynchronousLevel && (HasShutdown(state, vacancy, stand) || Fitness.AcceptsDataLoss(state, stand.Node)))
            return null;
        if (WalGapRules.Closes(state, vacancy, stand)) return null;
        int votes = Confirming(state, vacancy, stand).Count();
        return votes >= sync.Quorum
            ? null
            : (VerdictRule.NoQuorum, Why.NoQuorum.Of(votes, sync.Quorum));
    }

    /// <summary>The other members of the synchronous set that have answered without being ahead of a candidate.</summary>
    private static IEnumerable<Stand> Confirming(ClusterState state, Vacancy vacancy, Stand stand) =>
        from other in vacancy.Stands.Values
        where other.Node != stand.Node && DataVerdict.Of(state, other).IsComplete && state.Sync.Covers(other.Node, other.Incarnation)
        where SupersedingRules.Contains(state, stand, other)
            || (!stand.HasNoLaterWal && state.AtLevel(stand.Timelines).Contains(other.Timeline, other.EndOfWal))
        select other;

    /// <summary>The value of <see cref="LeaderElected.ConfirmedBy"/>.</summary>
    internal static ImmutableArray<NodeName>? Confirmations(ClusterState state, Vacancy vacancy, Stand winner)
    {
        if (state.FeatureLevel < FeatureLevels.EvidenceLevel || state.Sync.Leader is null) return null;
        // An operator's acceptance of data loss is no evidence about the abandoned timeline.
        if (SupersedingRules.Refusal(state with { Handover = null }, vacancy, winner) is not null) return null;
        // On an earlier timeline, only the member's own WAL files show that it has confirmed nothing after the fork.
        return [.. Confirming(state, vacancy, winner)
            .Where(other => other.Timeline == winner.Timeline || other.HasNoLaterWal)
            .Select(static other => other.Node)];
    }

    /// <summary>Whether a node has the shutdown checkpoint of a primary that stopped cleanly, hence everything: nobody need confirm it.</summary>
    internal static bool HasShutdown(ClusterState state, Vacancy vacancy, Stand stand) =>
        vacancy.RequiredLsn.IsValid && stand.EndOfWal > vacancy.RequiredLsn && stand.Timeline == state.LatestPromotion?.Timeline;

    /// <summary>Before any promotion is recorded, the candidates alone tell which timeline is the cluster's.</summary>
    private static (VerdictRule, Grounds)? LineageRefusal(ClusterState state, Vacancy vacancy, Stand stand) =>
        state is { IsStandbyCluster: false, LatestPromotion: null }
        && vacancy.Stands.Values.Max(static other => other.Timeline) is var highest && stand.Timeline != highest
            ? (VerdictRule.Lineage, Why.TimelineBelowOther.Of(stand.Timeline, highest))
            : SupersedingRules.Refusal(state, vacancy, stand);

    private static (VerdictRule, Grounds)? LagRefusal(ClusterState state, Vacancy vacancy, Stand stand)
    {
        if (vacancy.Candidate is not null || !vacancy.LastLeaderLsn.IsValid) return null;
        // The request outlasts the first round of the election, which a candidate misses if it has to start first.
        if (state.FeatureLevel >= FeatureLevels.WayOutLevel && Fitness.AcceptsDataLoss(state, stand.Node)) return null;
        // What it lacks comes from the remote primary, and that may have fewer bytes than before, after a failover of its own.
        if (state.IsStandbyCluster) return null;
        // Who is of the synchronous set has every acknowledged commit. What it lacks was promised to nobody, and nobody else may lead.
        if (state.FeatureLevel >= FeatureLevels.SynchronousLevel && state.Sync.Covers(stand.Node, stand.Incarnation)) return null;
        long lag = Lsn.Lag(Lineages.SharedEnd(state, stand), vacancy.LastLeaderLsn);
        long limit = state.Settings.MaximumLagOnFailover;
        return lag > limit ? (VerdictRule.Lag, Why.TooFarBehind.Of(lag, vacancy.LastLeaderLsn, limit)) : null;
    }

    /// <summary>
    /// Who failed before, or is worked on, leads only when nobody else can: a primary that may fail again, or be switched off, is better than none.
    /// </summary>
    private static void RefuseUnlessAlone(List<Stand> eligible, List<CandidateVerdict> refused, Predicate<Stand> isLast, VerdictRule rule, Grounds why)
    {
        if (eligible.TrueForAll(isLast)) return;
        foreach (Stand stand in eligible.FindAll(isLast))
        {
            eligible.Remove(stand);
            refused.Add(Verdict(stand, false, rule, why));
        }
    }
}
