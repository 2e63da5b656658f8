using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

/// <summary>How an election would end now.</summary>
/// <param name="Winner">The winner, or null when nobody may lead.</param>
/// <param name="Verdicts">Everybody who answered: eligible ones best first, then the refused by name.</param>
public sealed record ElectionResult(Stand? Winner, ImmutableArray<CandidateVerdict> Verdicts);

/// <summary>
/// Who may lead, and who of them leads. Refusals in this order: narrowing to a candidate, priority, fence, failsafe topology, synchronous
/// eligibility, lineage, lag; then the order: timeline, end of WAL, logical slots (before it where they are required), site, failover_priority, name. Pure
/// arithmetic over what stands in the log.
/// </summary>
public static class ElectionRules
{
    /// <summary>Judges an open election.</summary>
    public static ElectionResult Judge(ClusterState state, Vacancy vacancy)
    {
        List<Stand> eligible = [];
        List<CandidateVerdict> refused = [];
        TimelineId highest = vacancy.Stands.Values.Select(static stand => stand.Timeline).DefaultIfEmpty().Max();
        foreach (Stand stand in vacancy.Stands.Values)
        {
            if (Refusal(state, vacancy, stand, highest) is { } refusal && !HasEveryAcknowledgedCommit(state, vacancy, stand, highest))
                refused.Add(Verdict(stand, false, refusal.Rule, refusal.Why));
            else eligible.Add(stand);
        }
        bool IsWorkedOn(Stand stand) => state.Members.GetValueOrDefault(stand.Node) is { Maintenance: not null };
        RefuseUnlessAlone(eligible, refused, stand => vacancy.Barred.Contains(stand.Node), VerdictRule.Barred, Why.FailedBefore.Of());
        RefuseUnlessAlone(eligible, refused, IsWorkedOn, VerdictRule.Maintenance, Why.InMaintenance.Of());
        foreach (Decline decline in vacancy.Declines.Values)
            refused.Add(new(decline.Node, false, VerdictRule.Declined, Grounds.Said(decline.Reason), default, default, 0));

        string? site = state.FeatureLevel < FeatureLevels.SitesLevel || vacancy.FormerHolder is not { } former ? null : SiteOf(state, former);
        bool IsLocal(Stand stand) => site is not null && SiteOf(state, stand.Node) == site;
        bool serves = state.FeatureLevel >= FeatureLevels.SlotsLevel && state.Settings.CopiesLogicalSlots;
        var order = new Preferences(IsLocal, stand => !serves || !HasUnreadyFeeds(state, stand.Node), state.Settings.RequiresLogicalSlots);
        eligible.Sort((left, right) => Compare(left, right, order));
        refused.Sort(static (left, right) => left.Node.CompareTo(right.Node));
        var verdicts = ImmutableArray.CreateBuilder<CandidateVerdict>(eligible.Count + refused.Count);
        for (int i = 0; i < eligible.Count; i++)
            verdicts.Add(Verdict(eligible[i], true, VerdictRule.Eligible, i == 0 ? Why.Won.Of() : WhyBehind(eligible[0], eligible[i], order)));
        verdicts.AddRange(refused);
        return new(eligible.Count > 0 ? eligible[0] : null, verdicts.ToImmutable());
    }

    /// <summary>
    /// The source for <see cref="Elections.CatchUpRules"/>, or null. Streaming overwrites the winner's last WAL segment, so the
    /// source must pass every check of an election except for membership in the synchronous set.
    /// </summary>
    internal static NodeName? WalSource(ClusterState state, Vacancy vacancy, Stand winner)
    {
        if (state is not { FeatureLevel: >= FeatureLevels.DataSafetyLevel, IsStandbyCluster: false, Settings.SynchronousModeStrict: true }
            || state.Sync.Leader is null || winner.Timeline != state.LatestPromotion?.Timeline) return null;
        Stand? nearest = vacancy.Stands.Values
            .Where(other => other.Node != winner.Node && other.Timeline == winner.Timeline && other.History.SequenceEqual(winner.History)
                && other.Continuity == DataContinuity.Continuous
                && state.Members.GetValueOrDefault(other.Node) is { } member && !MemberTags.Of(member.Report).NoSync
                && Refusal(state with { Sync = SyncState.None }, vacancy with { LastLeaderLsn = default }, other, winner.Timeline) is null)
            .MinBy(static other => (Lsn)other.EndOfWal);
        return nearest is not null && nearest.EndOfWal > winner.EndOfWal ? nearest.Node : null;
    }

    private static CandidateVerdict Verdict(Stand stand, bool eligible, VerdictRule rule, Grounds why) =>
        new(stand.Node, eligible, rule, why, stand.Timeline, stand.EndOfWal, stand.FailoverPriority);

    /// <summary>
    /// Best first. An eligible timeline that is higher than the recorded lineage is an election winner's promotion whose report was lost; it holds everything
    /// the lower one held at the fork.
    /// </summary>
    private static int Compare(Stand left, Stand right, Preferences prefer)
    {
        int order = right.Timeline.CompareTo(left.Timeline);
        if (order == 0 && prefer.FeedsFirst) order = prefer.ServesFeeds(right).CompareTo(prefer.ServesFeeds(left));
        if (order == 0) order = right.EndOfWal.CompareTo(left.EndOfWal);
        if (order == 0) order = prefer.ServesFeeds(right).CompareTo(prefer.ServesFeeds(left));
        if (order == 0) order = prefer.IsLocal(right).CompareTo(prefer.IsLocal(left));
        if (order == 0) order = right.FailoverPriority.CompareTo(left.FailoverPriority);
        return order != 0 ? order : left.Node.CompareTo(right.Node);
    }

    /// <summary>What decides beside the WAL.</summary>
    /// <param name="IsLocal">Whether a candidate is in the site of the former primary.</param>
    /// <param name="ServesFeeds">Whether change feeds go on with it for certain.</param>
    /// <param name="FeedsFirst">Whether that counts more than the last of the WAL (<c>logical_slots: required</c>).</param>
    private sealed record Preferences(Func<Stand, bool> IsLocal, Func<Stand, bool> ServesFeeds, bool FeedsFirst);

    private static bool HasUnreadyFeeds(ClusterState state, NodeName node) =>
        state.Members.TryGetValue(node, out Member? member) && MemberTags.Of(member.Report).HasUnreadyFeeds;

    private static string? SiteOf(ClusterState state, NodeName node) =>
        state.Members.TryGetValue(node, out Member? member) ? MemberTags.Of(member.Report).Site : null;

    private static Grounds WhyBehind(Stand winner, Stand other, Preferences prefer)
    {
        if (winner.Timeline != other.Timeline) return Why.TimelineBelowWinner.Of(other.Timeline, winner.Timeline);
        bool lacksFeeds = prefer.ServesFeeds(winner) && !prefer.ServesFeeds(other);
        if (lacksFeeds && (prefer.FeedsFirst || winner.EndOfWal == other.EndOfWal)) return Why.FeedsNotReady.Of();
        if (winner.EndOfWal != other.EndOfWal) return Why.BehindWinner.Of(Lsn.Lag(other.EndOfWal, winner.EndOfWal));
        if (prefer.IsLocal(winner) != prefer.IsLocal(other)) return Why.OtherSite.Of();
        if (winner.FailoverPriority != other.FailoverPriority) return Why.PriorityBelowWinner.Of(other.FailoverPriority, winner.FailoverPriority);
        return Why.EqualToWinner.Of();
    }

    /// <summary>
    /// Whether a member outside of the synchronous set may lead because it provably has every acknowledged commit, while the set is in doubt. It has them if it
    /// has the primary's shutdown checkpoint. It also has them if it has more WAL than an eligible member that was restarted, whose data may be a snapshot that
    /// is too recent for its high-water mark to show.
    /// </summary>
    private static bool HasEveryAcknowledgedCommit(ClusterState state, Vacancy vacancy, Stand stand, TimelineId highest)
    {
        SyncState sync = state.Sync;
        if (state.FeatureLevel < FeatureLevels.DataSafetyLevel || sync.Leader is null || sync.Covers(stand.Node, stand.Incarnation)
            || Refusal(state with { Sync = SyncState.None }, vacancy with { LastLeaderLsn = default }, stand, highest) is not null) return false;
        bool HasLostData(SyncMember member) =>
            state.Members.GetValueOrDefault(member.Node)?.Report is { } report && (report.IsReverted || report.Incarnation != member.Incarnation);
        if (HasShutdown(state, vacancy, stand) && sync.Standbys.Any(HasLostData)) return true;
        return vacancy.Stands.Values.Any(other => other.Continuity == DataContinuity.Restarted && other.Timeline == stand.Timeline
            && other.EndOfWal < stand.EndOfWal && sync.Covers(other.Node, other.Incarnation) && Refusal(state, vacancy, other, highest) is null);
    }

    /// <summary>Whether an operator accepted data loss for the node after the primary had stopped, and so knew that the node cannot catch up.</summary>
    private static bool IsLossAcceptedSince(ClusterState state, Vacancy vacancy, NodeName node) =>
        state.FeatureLevel >= FeatureLevels.DataSafetyLevel && Fitness.AcceptsDataLoss(state, node) && state.Handover!.RequestIndex > vacancy.Id.Index;

    private static (VerdictRule Rule, Grounds Why)? Refusal(ClusterState state, Vacancy vacancy, Stand stand, TimelineId highest)
    {
        if (vacancy.Candidate is { } candidate)
        {
            if (stand.Node != candidate) return (VerdictRule.Narrowed, Why.OpenToAnother.Of(candidate));
            Lsn<ProvenEnd> shared = Lineages.SharedEnd(state, stand);
            if (vacancy.RequiredLsn.IsValid && shared <= vacancy.RequiredLsn && !IsLossAcceptedSince(state, vacancy, stand.Node))
                return (VerdictRule.ShutdownLsn, Why.ShutdownNotReached.Of(shared, vacancy.RequiredLsn));
        }
        else if (state.Settings.Pause)
        {
            return (VerdictRule.Paused, Why.Paused.Of());
        }
        if (stand.FailoverPriority <= 0) return (VerdictRule.NoFailover, Why.NoFailover.Of(stand.FailoverPriority));
        return Fitness.Reverted(state, stand.Node, stand.Continuity) ?? Fitness.Refusal(state, stand.Node, stand.Incarnation)
            ?? QuorumRefusal(state, vacancy, stand) ?? LineageRefusal(state, stand, highest) ?? Lineages.Unexplained(state, stand)
            ?? LagRefusal(state, vacancy, stand);
    }

    /// <summary>In quorum mode enough of the synchronous set must have answered without being ahead.</summary>
    private static (VerdictRule, Grounds)? QuorumRefusal(ClusterState state, Vacancy vacancy, Stand stand)
    {
        SyncState sync = state.Sync;
        if (sync.Quorum == 0 || sync.Leader is not { } leader || (stand.Node == leader && stand.Incarnation == sync.LeaderIncarnation)) return null;
        if (state.FeatureLevel >= FeatureLevels.SynchronousLevel && (HasShutdown(state, vacancy, stand) || Fitness.AcceptsDataLoss(state, stand.Node)))
            return null;
        int votes = 0;
        foreach (Stand other in vacancy.Stands.Values)
        {
            if (other.Node == stand.Node || other.Continuity is DataContinuity.Reverted or DataContinuity.Refilled) continue;
            if (sync.Covers(other.Node, other.Incarnation) && ContainsWalOf(stand, other)) votes++;
        }
        return votes >= sync.Quorum
            ? null
            : (VerdictRule.NoQuorum, Why.NoQuorum.Of(votes, sync.Quorum));
    }

    /// <summary>Whether a node has the shutdown checkpoint of a primary that stopped cleanly, hence everything: nobody need confirm it.</summary>
    internal static bool HasShutdown(ClusterState state, Vacancy vacancy, Stand stand) =>
        vacancy.RequiredLsn.IsValid && stand.EndOfWal > vacancy.RequiredLsn && stand.Timeline == state.LatestPromotion?.Timeline;

    /// <summary>
    /// Whether everything in the WAL of one node is in that of another: on one timeline the end decides, else where the one left the other's timeline.
    /// </summary>
    private static bool ContainsWalOf(Stand stand, Stand other) =>
        other.Timeline == stand.Timeline
            ? other.EndOfWal <= stand.EndOfWal
            : stand.History.Any(fork => fork.Timeline == other.Timeline && fork.SwitchLsn >= other.EndOfWal);

    /// <summary>Before any promotion is recorded, the candidates alone tell which timeline is the cluster's.</summary>
    private static (VerdictRule, Grounds)? LineageRefusal(ClusterState state, Stand stand, TimelineId highest) =>
        state is { IsStandbyCluster: false, LatestPromotion: null } && stand.Timeline != highest
            ? (VerdictRule.Lineage, Why.TimelineBelowOther.Of(stand.Timeline, highest))
            : Fitness.OffLineage(state, stand.Timeline, stand.History);

    private static (VerdictRule, Grounds)? LagRefusal(ClusterState state, Vacancy vacancy, Stand stand)
    {
        if (vacancy.Candidate is not null || !vacancy.LastLeaderLsn.IsValid) return null;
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
