using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.DataSafety;

/// <summary>Which timeline a standby must follow, whatever history files the WAL archive holds.</summary>
public static class TimelineRules
{
    /// <summary>
    /// The timeline that the cluster recorded last. Null where the log can lag behind the real timeline: in a standby cluster, and in a Raft group that was
    /// formed anew and has not recorded a promotion since.
    /// </summary>
    public static TimelineId? Recorded(ClusterState state) =>
        state is { IsStandbyCluster: false, Following: null, LatestPromotion: { } latest } && latest.Epoch.Generation == state.Generation
            ? latest.Timeline
            : null;

    /// <summary>Whether the cluster skipped a timeline number between this timeline and the recorded one, because the number was taken.</summary>
    public static bool SkipsAfter(ClusterState state, TimelineId timeline) => state.Lineage.Any(promotion =>
        promotion.ParentTimeline.IsKnown && promotion.ParentTimeline >= timeline && promotion.Timeline > promotion.ParentTimeline.Next);
}
