using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Judges a candidate whose timeline is above the last recorded promotion.</summary>
public static class Lineages
{
    /// <summary>
    /// The refusal of a timeline that no recorded election explains, or null. The log of a group that was formed anew may lack elections.
    /// </summary>
    public static (VerdictRule Rule, Grounds Why)? Unexplained(ClusterState state, Stand stand)
    {
        if (Fitness.AcceptsDataLoss(state, stand.Node)) return null;
        if (WasPromotedByHand(state, stand.Node, stand.Incarnation) && stand.History is [.., var last])
            return (VerdictRule.Lineage, Why.UnexplainedTimeline.Of(stand.Timeline, last.SwitchLsn));
        if (ForkOf(state, stand) is null || state.LatestPromotion!.Epoch.Generation != state.Generation) return null;
        foreach (TimelineFork fork in stand.History)
        {
            if (fork.Timeline >= state.LatestPromotion.Timeline && !IsExplained(state, stand.Node, fork))
                return (VerdictRule.Lineage, Why.UnexplainedTimeline.Of(stand.Timeline, fork.SwitchLsn));
        }
        return null;
    }

    /// <summary>Whether a report, which the state does not contain yet, shows a primary on a timeline that the member was not elected to start.</summary>
    internal static bool IsPromotedByHand(ClusterState state, NodeName node, MemberReport report)
    {
        if (report.Role != PostgresRole.Primary || state.Leader == node || report.SystemIdentifier != state.SystemIdentifier
            || state is not { FeatureLevel: >= FeatureLevels.DataSafetyLevel, IsStandbyCluster: false, LatestPromotion: { } latest }
            || latest.Epoch.Generation != state.Generation || (state.PendingPromotions ?? []).Any(pending => pending.Node == node)) return false;
        // A copy of the primary's volume is on the cluster's timeline too, but it has a new incarnation.
        bool hasAdvanced = state.Members.GetValueOrDefault(node)?.Report is { } before && before.Incarnation == report.Incarnation
            && before.Timeline < report.Timeline
            // A standby that has upgraded its own files begins again at timeline 1.
            && (before.SystemIdentifier == report.SystemIdentifier || state.FeatureLevel < FeatureLevels.UpgradedStandbyLevel);
        return report.Timeline > latest.Timeline
            || (hasAdvanced && !state.Lineage.Any(promotion => promotion.Node == node && promotion.Timeline == report.Timeline));
    }

    /// <summary>Whether the log has seen this incarnation of a member's data on a timeline that no election explains.</summary>
    internal static bool WasPromotedByHand(ClusterState state, NodeName node, Incarnation data) =>
        state.Members.GetValueOrDefault(node)?.PromotedByHand == data;

    /// <summary>Where the candidate's history leaves the last recorded timeline; null for a candidate that is not on a later timeline.</summary>
    internal static Lsn? ForkOf(ClusterState state, Stand stand) =>
        state is { FeatureLevel: >= FeatureLevels.DataSafetyLevel, IsStandbyCluster: false, LatestPromotion: { } latest }
        && stand.Timeline > latest.Timeline
            ? stand.History.FirstOrDefault(fork => fork.Timeline == latest.Timeline)?.SwitchLsn
            : null;

    /// <summary>
    /// How far the candidate has the former leader's WAL. After a fork that is the fork point, unless the candidate was itself elected and wrote the rest.
    /// </summary>
    internal static Lsn<ProvenEnd> SharedEnd(ClusterState state, Stand stand) =>
        SupersedingRules.Applies(state, stand) ? SupersedingRules.CommonEnd(state, stand).As<ProvenEnd>()
        : ForkOf(state, stand) is { } fork && !(state.PendingPromotions ?? []).Any(pending => pending.Node == stand.Node)
            ? fork.As<ProvenEnd>()
            : stand.EndOfWal;

    /// <summary>
    /// A winner explains the later forks in its own history: if PostgreSQL crashes before the promotion is recorded, it is promoted again under the same lease.
    /// It also explains a fork in another member's history that has all of the winner's WAL.
    /// </summary>
    private static bool IsExplained(ClusterState state, NodeName node, TimelineFork fork) =>
        (state.PendingPromotions ?? []).Any(pending =>
            pending.From is not { } from
            || (pending.Node == node ? fork.Timeline >= from.Timeline : fork.Timeline == from.Timeline && fork.SwitchLsn >= from.Lsn));
}
