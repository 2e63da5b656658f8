using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// A demoted cluster has all WAL of its last timeline. Where an earlier promotion to that timeline was lost before it was recorded, the other site may have
/// followed that one, and has more of it: PostgreSQL, which compares numbers, would take it for what comes next. So nothing is taken from there before it is
/// on a newer timeline, which left this one where everything ends that was acknowledged here.
/// </summary>
public static partial class NodeDecisions
{
    /// <summary>Why the standby leader does not follow the other site yet, or null.</summary>
    /// <param name="view">Its view.</param>
    /// <param name="timeline">The newest timeline of which it has WAL.</param>
    private static Decision? AwaitNewTimeline(NodeView view, TimelineId timeline)
    {
        ClusterState state = view.State;
        if (DemotionToken.Of(state) is not { } end || timeline != end.Timeline || state.Settings.Remote is not { Host.Length: > 0 }
            || !IsMaybeMadeTwice(state, timeline)) return null;
        RemoteSight? remote = view.Remote is { } seen && seen.Epoch == state.Lease!.Epoch ? seen : null;
        Lsn there = remote?.EndOf(timeline) ?? default;
        bool isOther = end.IsExceededBy(timeline, there);
        if (remote is not null && !isOther && (remote.Timeline > timeline || remote.SystemIdentifier != end.SystemIdentifier)) return null;
        Decision decision = isOther
            ? Decision.Wait(NodeRule.StandbyDiverged,
                $"the remote cluster has WAL of timeline {timeline} up to {there}, but this cluster's commits end at {end.ShutdownLsn}: the remote cluster followed a promotion "
                    + "that this cluster lost. Rebuild the remote cluster from this cluster")
            : Decision.Wait(NodeRule.StandbyNotStreaming,
                $"not streaming until the remote cluster is promoted to a newer timeline, because this cluster may have created timeline {timeline} twice");
        return remote is not null && view.NowMs - remote.SeenMs < RemoteLookMs ? decision : decision with { Effects = [new LookAtRemote()] };
    }

    /// <summary>Whether somebody else was elected before the one whose promotion to a timeline is recorded, and may have been promoted to it, too.</summary>
    private static bool IsMaybeMadeTwice(ClusterState state, TimelineId timeline)
    {
        Epoch before = Epoch.None;
        foreach (Promotion promotion in state.Lineage)
        {
            if (promotion.Timeline == timeline) return UnpromotedSince(state, before, promotion.Epoch) is not null;
            before = promotion.Epoch;
        }
        return false;
    }
}
