using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>
/// Judges a candidate that lacks the last recorded promotion, as after the loss of a primary that no standby had followed yet.
/// Its promotion supersedes the recorded one: it takes a higher timeline number, and the lost timeline is abandoned.
/// <para>
/// In synchronous mode, at most <c>quorum</c> standbys of the set lack an acknowledged commit. If <c>quorum + 1</c> of
/// them have no record of the lost timeline, no commit was acknowledged on it. The candidate is one of them, and
/// <see cref="ElectionRules"/> counts the others by <see cref="Contains"/>.
/// </para>
/// </summary>
internal static class SupersedingRules
{
    /// <summary>Whether the election of this candidate would abandon the last recorded timeline.</summary>
    public static bool Applies(ClusterState state, Stand stand) =>
        state.FeatureLevel >= FeatureLevels.WayOutLevel && Fitness.OffLineage(state, stand.Timeline, stand.Timelines) is not null;

    /// <summary>Why the candidate's timeline rules it out, or null.</summary>
    public static (VerdictRule Rule, Grounds Why)? Refusal(ClusterState state, Vacancy vacancy, Stand stand)
    {
        (VerdictRule, Grounds)? missing = Fitness.OffLineage(state, stand.Timeline, stand.Timelines);
        if (missing is null || state.FeatureLevel < FeatureLevels.WayOutLevel) return missing;
        if (Fitness.AcceptsDataLoss(state, stand.Node)) return null;
        if (!IsAutomatic(state) || !IsOnAncestor(state, stand)) return missing;
        long lag = Lsn.Lag(CommonEnd(state, stand), vacancy.LastLeaderLsn), limit = state.Settings.MaximumLagOnFailover;
        if (state.Sync.Leader is null && lag > limit)
            return (VerdictRule.Lag, Why.TooFarBehind.Of(lag, vacancy.LastLeaderLsn, limit));
        if (state.Sync.Leader is not null && (!stand.HasNoLaterWal || stand.Node == state.LatestPromotion!.Node)) return missing;
        return state.Members.Values.FirstOrDefault(member => MayHaveNewerTimeline(state, vacancy, member, stand)) is { } awaited
            ? (VerdictRule.Lineage, Why.NewerTimelineAwaited.Of(awaited.Name))
            : null;
    }

    /// <summary>Whether the settings permit such an election without an operator.</summary>
    public static bool IsAutomatic(ClusterState state) =>
        state is { FeatureLevel: >= FeatureLevels.WayOutLevel, Following: null, Settings.CheckTimeline: false }
        && state.LatestPromotion is { ForkLsn.IsValid: true } latest && latest.Epoch.Generation == state.Generation
        && (state.Sync.Leader is null
            ? state.Settings.SynchronousMode == SynchronousMode.Off
            : state.FeatureLevel >= FeatureLevels.EvidenceLevel);

    /// <summary>
    /// Whether a candidate has every acknowledged commit that a member on an earlier timeline has. That member's WAL
    /// after the fork holds none, because the promoted member had them all.
    /// </summary>
    public static bool Contains(ClusterState state, Stand stand, Stand other) =>
        other.HasNoLaterWal && other.Node != state.LatestPromotion?.Node
        && CommonEnd(state, other) is { IsValid: true } needed && needed <= CommonEnd(state, stand);

    /// <summary>The end of the WAL that the candidate has in common with the cluster's recorded history; invalid if none is known.</summary>
    public static Lsn CommonEnd(ClusterState state, Stand stand) =>
        state.Timelines.CommonEnd(state.AtLevel(stand.Timelines))?.SwitchLsn ?? default;

    /// <summary>
    /// A primary that a failover replaced may have WAL beyond the switch point. In any other member, such WAL may be the very changes
    /// that a point-in-time recovery removed, so only an operator can elect it.
    /// </summary>
    private static bool IsOnAncestor(ClusterState state, Stand stand) =>
        state.Timelines is var recorded && stand.Timeline < recorded.Timeline && recorded.Has(stand.Timeline)
        && !stand.History.Any(recorded.Contradicts)
        && (recorded.Contains(stand.Timeline, stand.EndOfWal) || WasReplacedByFailover(state, stand));

    /// <summary>A point-in-time recovery promotes the same member twice in a row.</summary>
    private static bool WasReplacedByFailover(ClusterState state, Stand stand) =>
        state.Lineage.LastOrDefault(promotion => promotion.Timeline == stand.Timeline)?.Node == stand.Node
        && !state.Lineage.Zip(state.Lineage.Skip(1)).Any(pair => pair.Second.Timeline > stand.Timeline && pair.First.Node == pair.Second.Node);

    private static bool MayHaveNewerTimeline(ClusterState state, Vacancy vacancy, Member member, Stand stand) =>
        member is { Presence: MemberPresence.Alive, Fence: null } && !state.IsNonVoter(member.Name)
        && !vacancy.HasAnswered(member.Name)
        && (member.Name == state.LatestPromotion!.Node || member.Report.Timeline > stand.Timeline);
}
