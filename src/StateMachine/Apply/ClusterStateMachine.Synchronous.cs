using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Outcome SetSync(ApplyContext context, SetSyncState c)
    {
        SyncState before = context.State.Sync;
        (string rule, Outcome? refusal) = context.MoveSyncSet(SyncSetLifecycle.TriggerOf(before, c), () => new(c.Leader, c.Standbys, c.Quorum, context.Index)
        {
            LeaderIncarnation = c.Leader is { } leader ? context.State.Members[leader].Report.Incarnation : default,
        });
        if (refusal is not null) return refusal;
        bool isSame = before.Leader == c.Leader && before.Quorum == c.Quorum && before.Standbys.SequenceEqual(c.Standbys);
        SyncReason WhyLeft(NodeName node) => c.Departures.FirstOrDefault(departure => departure.Node == node)?.Reason
            ?? (before.Leader != c.Leader || context.State.Leadership is Elected ? SyncReason.Promotion : SyncReason.Replaced);
        if (context.State.FeatureLevel < FeatureLevels.SynchronousLevel) context.Record("sync.set", new SyncStateChanged(context.State.Sync));
        else if (!isSame) context.Record(rule, SetChanged(context.State, before, WhyLeft));
        return context.Accept();
    }

    /// <summary>The event of a set that was another one before. When the mode ends nobody leaves it for a reason of its own.</summary>
    private static SyncStateChanged SetChanged(ClusterState state, SyncState before, Func<NodeName, SyncReason> whyLeft)
    {
        SyncState now = state.Sync;
        if (state.FeatureLevel < FeatureLevels.SyncReasonsLevel || now.Leader is null) return new(now);
        ImmutableArray<NodeName> entered = [.. now.Standbys.Except(before.Standbys).Select(static member => member.Node)];
        ImmutableArray<SyncDeparture> left = [.. before.Standbys.Except(now.Standbys).Where(member => member.Node != now.Leader)
            .Select(member => new SyncDeparture(member.Node, whyLeft(member.Node)))];
        return new(now) { Entered = entered.IsEmpty ? null : entered, Left = left.IsEmpty ? null : left };
    }

    /// <summary>A report is made until its node sees it in the state: one that is there already is accepted and changes nothing.</summary>
    private static Outcome Blocked(ApplyContext context, ReportBlocked c)
    {
        ClusterTrigger trigger = c.IsBlocked ? ClusterTrigger.Block : ClusterTrigger.Unblock;
        if (context.Ask(trigger) is { } refusal) return refusal;
        var led = (Led)context.State.Leadership;
        if (c.IsBlocked == led.BlockedSinceUnixMs.HasValue) return context.Accept();
        long since = led.BlockedSinceUnixMs ?? context.UnixMs - ReportBlocked.AfterMs;
        context.Record(context.Move(trigger, led with { BlockedSinceUnixMs = c.IsBlocked ? since : null }),
            c.IsBlocked ? new CommitsBlocked(led.Lease.Holder, since) : new CommitsUnblocked(led.Lease.Holder, since, Math.Max(0, context.UnixMs - since)));
        return context.Accept();
    }
}
