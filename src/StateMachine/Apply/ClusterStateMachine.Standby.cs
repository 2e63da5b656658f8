using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    /// <summary>
    /// What a changed configuration means to who makes the timelines. The beginning is only wished here: the cluster's own primary writes until it has stopped.
    /// </summary>
    private static void ChangeOrigin(ApplyContext context, bool followedBefore)
    {
        if (!context.State.Config.Settings.IsStandbyCluster) LeaveRemote(context);
        else if (!followedBefore && context.State.Following is null && context.State.FeatureLevel >= FeatureLevels.StandbyClusterLevel)
            context.MoveFollowing(FollowingTrigger.Ask, new(context.Index));
    }

    /// <summary>
    /// The cluster is one like any other again, and its leader is to be promoted. Where nobody leads yet that waits: who will has to say on which timeline it
    /// is, because the log may know of a newer one that was made elsewhere and that no living member has.
    /// </summary>
    private static void LeaveRemote(ApplyContext context)
    {
        if (context.State.Following is not { } former || (former.HasBegun && context.State.Leadership is not Led)) return;
        context.MoveFollowing(FollowingTrigger.Leave, null);
        if (!former.HasBegun) return;
        Epoch epoch = BeginTerm(context, ClusterTrigger.LeaveRemote);
        AddPendingPromotion(context, new(context.State.Leader!.Value, null));
        context.Record("cluster.leave-remote", new FollowingEnded(context.State.Leader!.Value, epoch));
        if (context.State.FeatureLevel >= FeatureLevels.CrossSiteLevel) RestartFeeds(context);
    }

    /// <summary>
    /// Logical slots do not pass between clusters. With a token, the demoted cluster has waited for its consumers, so even a slot
    /// that this cluster had earlier is created again. Without a token such a slot stays lost, and its consumer gets an error.
    /// </summary>
    private static void RestartFeeds(ApplyContext context)
    {
        if (context.State.Operation is { Kind: Operation.Promotion } promotion && SettingJson.ParseObject(promotion.Parameters, [])?["token"] is SettingScalar)
            SetFeeds(context, []);
        foreach (string feed in context.State.Settings.LogicalSlotNames.Except(context.State.Feeds ?? []))
            context.Record("slot.ended", new SlotEnded(context.State.Leader!.Value, feed, SlotFate.Restarted));
    }

    /// <summary>
    /// The holder goes on under an epoch of its own. Under one epoch a node is a primary or follows another, never both: what it wrote after an unrecorded
    /// promotion could not be told from what it received before.
    /// </summary>
    private static Epoch BeginTerm(ApplyContext context, ClusterTrigger trigger)
    {
        LeaderLease former = context.State.Lease!;
        LeaderLease lease = NewLease(context, former.Holder, context.Id, former.KnownLsn) with { Barred = former.Barred, Former = former.Former };
        context.Move(trigger, new Elected(lease));
        return lease.Epoch;
    }

    /// <summary>The cluster's own primary has stopped, and all that it acknowledged ends with its shutdown checkpoint.</summary>
    private static Outcome Follow(ApplyContext context, FollowRemote c)
    {
        if (context.Ask(ClusterTrigger.FollowRemote) is { } refusal) return refusal;
        // A standby cluster keeps no parent timelines, so these are the cluster's own promotions.
        TimelineId? firstOwn = context.State.FeatureLevel < FeatureLevels.CrossSiteLevel ? null
            : context.State.Lineage.FirstOrDefault(static promotion => promotion.ParentTimeline.IsKnown)?.Timeline;
        context.MoveFollowing(FollowingTrigger.Begin,
            context.State.Following! with { HasBegun = true, LastTimeline = c.Timeline, ShutdownLsn = c.ShutdownLsn, FirstOwnTimeline = firstOwn });
        // What was written holds from now on: whoever would take it back must have seen that, and every node takes its settings anew.
        context.State = context.State with { Config = new(context.State.Config.Json, context.Index) };
        Epoch epoch = BeginTerm(context, ClusterTrigger.FollowRemote);
        context.Record("cluster.follow-remote", new FollowingBegan(c.Node, epoch, c.Timeline, c.ShutdownLsn));
        if (context.State.Sync.Leader is not null)
        {
            (string rule, _) = context.MoveSyncSet(SyncSetTrigger.Follow, () => SyncState.None with { Version = context.Index });
            context.Record(rule, new SyncStateChanged(context.State.Sync));
        }
        return context.Accept();
    }

    /// <summary>
    /// The holder leads the standby cluster, on a timeline that was made elsewhere. It counts as recorded like a promotion, and where timelines were left the
    /// remote primary's history says from now on.
    /// </summary>
    private static Outcome FollowsRemote(ApplyContext context, ReportStandbyLeader c)
    {
        if (context.Ask(ClusterTrigger.ReportStandby) is { } refusal) return refusal;
        LeaderLease lease = context.State.Lease!;
        if (context.State.Leadership is Led { Promotion: var known } && known.Timeline == c.Timeline) return context.Accept();
        var promotion = new Promotion(c.Node, c.Epoch, c.Timeline, default, default, context.Index);
        string rule = context.Move(ClusterTrigger.ReportStandby, new Led(lease with { Barred = lease.Barred.Clear() }, promotion, true));
        ImmutableArray<Promotion> lineage = [.. context.State.Lineage.Select(static earlier => earlier with { ParentTimeline = default, ForkLsn = default }),
            promotion];
        context.State = context.State with { Lineage = Bounded(lineage, Limits.LineageCapacity) };
        ReplaceHistory(context, c.History, c.Node, c.History.IsEmpty ? default : c.History[0].Timeline);
        context.Record(rule, new StandbyLeaderFollowed(promotion));
        if (!context.State.Config.Settings.IsStandbyCluster) LeaveRemote(context);
        return context.Accept();
    }
}
