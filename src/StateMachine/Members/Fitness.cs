using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>The checks that do not depend on the amount of WAL. <see cref="ElectionRules"/> and <see cref="Takeover"/> share them.</summary>
public static class Fitness
{
    /// <summary>The refusal, or null.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="node">The node.</param>
    /// <param name="data">The life of its data.</param>
    public static (VerdictRule Rule, Grounds Why)? Refusal(ClusterState state, NodeName node, Incarnation data) =>
        Fenced(state, node) ?? OutsideTopology(state, node) ?? Reverted(DataVerdict.Of(state, node))
        ?? NotSynchronous(state, node, data);

    /// <summary>The refusal of WAL that does not grow out of the newest recorded promotion, or null.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="timeline">The node's timeline; one that is not known is not judged.</param>
    /// <param name="history">The history of that timeline; null where only a report is known, which has none: the number alone is judged then.</param>
    public static (VerdictRule Rule, Grounds Why)? OffLineage(ClusterState state, TimelineId timeline, TimelineHistory? history)
    {
        // The timelines of a standby cluster are made elsewhere, and the log hears of them late.
        if (state.IsStandbyCluster || !timeline.IsKnown || state.LatestPromotion is not { } promotion) return null;
        if (timeline < promotion.Timeline) return (VerdictRule.Lineage, Why.PromotionMissing.Of(timeline, promotion.Node, promotion.Timeline));
        if (history is null) return null;
        if (!history.Has(promotion.Timeline)) return (VerdictRule.Lineage, Why.TimelineMissing.Of(timeline, promotion.Timeline));
        if (promotion.ParentTimeline.IsKnown && !history.Forks.Contains(new(promotion.ParentTimeline, promotion.ForkLsn)))
            return (VerdictRule.Lineage, Why.OtherFork.Of(promotion.ParentTimeline, promotion.ForkLsn, promotion.Node));
        return null;
    }

    /// <summary>Why a member would decline every election, by what it reports; null when it would stand.</summary>
    public static string? WhyDeclines(MemberReport report, bool ignoresTags = false) =>
        report.DiskTrouble.Length > 0 ? report.DiskTrouble
        : !ignoresTags && report.Tags.FailoverPriority <= 0 ? "nofailover is set"
        : report.WatchdogFailed ? "not watchdog capable"
        : null;

    /// <summary>Whether the member reports that its interface for the virtual IP has no carrier.</summary>
    internal static bool LacksCarrier(ClusterState state, NodeName? node) =>
        node is { } name && Reports(state, name, ProblemCodes.NoCarrier);

    /// <summary>Whether the member reports that it runs with a recovery target.</summary>
    internal static bool HasRecoveryTarget(ClusterState state, NodeName node) =>
        state is { FeatureLevel: >= FeatureLevels.EvidenceLevel, Settings.IsStandbyCluster: false }
            && Reports(state, node, ProblemCodes.RecoveryTarget);

    /// <summary>Whether a report has no answer of PostgreSQL about replication. Only such an answer has a flushed position.</summary>
    internal static bool HasUnknownReplication(MemberReport report) =>
        report is { Flushed: null, ReplicationState: ReplicationState.None };

    /// <summary>Whether the agent cannot query the member now. With an open session, it only warns of its next login.</summary>
    internal static bool RejectsAgent(MemberReport report) => report.Flushed is null && report.Findings.Has(ProblemCodes.RefusesAgent);

    /// <summary>
    /// Whether a member can serve as the leader although PostgreSQL rejects its agent. Such an agent can neither add a
    /// synchronous standby nor check the WAL of a remote primary.
    /// </summary>
    internal static bool MayLeadWithoutSql(ClusterState state, NodeName node) =>
        !state.IsStandbyCluster && !StrictRules.NeedsStandby(state, node);

    private static bool Reports(ClusterState state, NodeName node, string code) =>
        state.Members.GetValueOrDefault(node)?.Report.Findings.Has(code) == true;

    /// <summary>Whether an operator fenced the node.</summary>
    public static bool IsFenced(ClusterState state, NodeName node) => state.Members.GetValueOrDefault(node) is { Fence: not null };

    private static (VerdictRule, Grounds)? Fenced(ClusterState state, NodeName node) => IsFenced(state, node) ? (VerdictRule.Fenced, Why.Fenced.Of()) : null;

    /// <summary>The refusal of data that went back in time, or null.</summary>
    /// <remarks>
    /// A refilled copy has reached its mark again, which is enough in asynchronous mode. In synchronous mode the former
    /// primary is electable because it has every commit, and a refilled copy cannot prove that.
    /// </remarks>
    internal static (VerdictRule, Grounds)? Reverted(DataVerdict verdict) =>
        verdict.Forbids(DataUse.Win, DataFinding.Reverted) || verdict.Forbids(DataUse.Win, DataFinding.Refilled)
            ? (VerdictRule.Reverted, Why.Reverted.Of())
            : null;

    /// <summary>A primary without quorum may go on as long as this topology promises not to stand; nobody outside of it promised anything.</summary>
    private static (VerdictRule, Grounds)? OutsideTopology(ClusterState state, NodeName node) =>
        state.FailsafeTopology.IsEmpty || state.FailsafeTopology.ContainsKey(node)
            ? null
            : (VerdictRule.Failsafe, Why.OutsideTopology.Of());

    /// <summary>Whether an operator wants this very node to lead, and takes the loss of acknowledged commits for it.</summary>
    internal static bool AcceptsDataLoss(ClusterState state, NodeName node) => state.Handover is { AcceptsDataLoss: true } && IsWanted(state, node);

    /// <summary>Whether an operator overrides the member's <c>nofailover</c> tag. That is possible only while the cluster has no leader.</summary>
    internal static bool IsLastResort(ClusterState state, NodeName node) =>
        state is { FeatureLevel: >= FeatureLevels.WayOutLevel, Vacancy: not null } && AcceptsDataLoss(state, node);

    /// <summary>Whether an operator asks for a failover to this very node.</summary>
    internal static bool IsWanted(ClusterState state, NodeName node) =>
        state.Handover is { Kind: HandoverKind.Failover, Candidate: { } candidate } && candidate == node;

    /// <summary>In synchronous mode only the set and the primary it belongs to may hold every acknowledged commit.</summary>
    private static (VerdictRule, Grounds)? NotSynchronous(ClusterState state, NodeName node, Incarnation data) =>
        state.Sync.Leader is not { } leader || state.Sync.Covers(node, data) || AcceptsDataLoss(state, node)
            ? null
            : (VerdictRule.NotSynchronous, Why.NotSynchronous.Of(leader));

    /// <summary>What rules a member out whatever the primary sees of it; null when nothing does.</summary>
    internal static SyncReason? WhyUnable(Member member) =>
        member.Fence is not null ? SyncReason.Fenced
        : member.Presence != MemberPresence.Alive ? SyncReason.Silent
        : !member.Report.CanBeSynchronous ? SyncReason.NoSync
        : member.Report.Incarnation == Incarnation.None ? SyncReason.OtherData
        // Whoever streams under the name of a standby that does not run is somebody else, a pg_receivewal for example: what it confirms no node has.
        : member.Report is not { State: PostgresState.Running, Role: PostgresRole.Replica } ? SyncReason.Stopped
        : null;
}
