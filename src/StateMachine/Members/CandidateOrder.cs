using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Ranks eligible candidates, best first. Equal candidates are left to the caller.</summary>
/// <param name="state">The cluster.</param>
/// <param name="leader">The member that is replaced.</param>
/// <param name="isPlanned">Whether an operator asked for the change. Only an election depends on the feature level.</param>
internal sealed class CandidateOrder(ClusterState state, NodeName? leader, bool isPlanned) : IComparer<Stand>
{
    /// <summary>Less unreplayed WAL is usual under load, and must not override the site or <c>failover_priority</c>.</summary>
    public const long UsualReplayBytes = 4 << 20;

    /// <summary>The first criterion with different scores decides, and the higher score wins.</summary>
    private static readonly (Func<CandidateOrder, Stand, Int128> Score, Func<Stand, Stand, Grounds> WhyBehind)[] Criteria =
    [
        // An eligible timeline above the recorded one is a winner's promotion whose report was lost. It has all WAL up to its fork.
        (static (_, one) => one.Timeline.Value, static (best, other) => Why.TimelineBelowWinner.Of(other.Timeline, best.Timeline)),
        (static (order, one) => order.PutsSlotsFirst && order.LacksSlots(one) ? 0 : 1, static (_, _) => Why.FeedsNotReady.Of()),
        (static (_, one) => ((Lsn)one.EndOfWal).Value, static (best, other) => Why.BehindWinner.Of(Lsn.Lag(other.EndOfWal, best.EndOfWal))),
        (static (order, one) => one.IsFromFiles && order.Has(FeatureLevels.FileAnswerLevel) ? 0 : 1, static (_, _) => Why.Unqueryable.Of()),
        (static (order, one) => order.LacksSlots(one) ? 0 : 1, static (_, _) => Why.FeedsNotReady.Of()),
        (static (order, one) => order.LacksCarrier(one) ? 0 : 1, static (_, _) => Why.NoCarrier.Of()),
        (static (order, one) => -order.RankOf(one), static (_, _) => Why.LessReady.Of()),
        (static (order, one) => -order.ReplayClass(one), static (_, _) => Why.ReplayBehind.Of()),
        (static (order, one) => order.IsInLeadersSite(one) ? 1 : 0, static (_, _) => Why.OtherSite.Of()),
        (static (_, one) => one.FailoverPriority, static (best, other) => Why.PriorityBelowWinner.Of(other.FailoverPriority, best.FailoverPriority)),
        (static (order, one) => order.HasOtherCollations(one) ? 0 : 1, static (_, _) => Why.OtherCollations.Of()),
    ];

    private bool PutsSlotsFirst => isPlanned || state.Settings.RequiresLogicalSlots;

    public int Compare(Stand? x, Stand? y) =>
        Criteria.Select(criterion => criterion.Score(this, y!).CompareTo(criterion.Score(this, x!))).FirstOrDefault(static order => order != 0);

    public Grounds WhyBehind(Stand best, Stand other) =>
        Array.Find(Criteria, criterion => criterion.Score(this, best) != criterion.Score(this, other)).WhyBehind?.Invoke(best, other)
            ?? Why.EqualToWinner.Of();

    private bool Has(int level) => isPlanned || state.FeatureLevel >= level;

    private bool LacksSlots(Stand one) =>
        Has(FeatureLevels.SlotsLevel) && state.Settings.CopiesLogicalSlots && ReportOf(one.Node) is { HasUnreadyFeeds: true };

    /// <summary>Grows by one each time the unreplayed WAL doubles, so that similar amounts usually count as equal.</summary>
    private long ReplayClass(Stand one) =>
        Has(FeatureLevels.ReplayLevel) && one.ReplayLsn.IsValid ? 64 - long.LeadingZeroCount(Lsn.Lag(one.ReplayLsn, one.EndOfWal) / UsualReplayBytes) : 0;

    private bool LacksCarrier(Stand one) => Has(FeatureLevels.CrossSiteLevel) && Fitness.LacksCarrier(state, one.Node);

    private int RankOf(Stand one) => Has(RehearsalRules.Level) ? CandidateRank.Of(state, one.Node) : 0;

    private bool HasOtherCollations(Stand one) => Has(FeatureLevels.CollationLevel) && CollationRules.HasMismatch(state, one.Node);

    private bool IsInLeadersSite(Stand one) =>
        Has(FeatureLevels.SitesLevel) && leader is { } name && ReportOf(name)?.Site is { } site && ReportOf(one.Node)?.Site == site;

    private MemberReport? ReportOf(NodeName node) => state.Members.GetValueOrDefault(node)?.Report;
}
