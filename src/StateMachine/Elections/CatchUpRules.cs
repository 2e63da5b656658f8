using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Elections;

/// <summary>
/// In strict synchronous mode a new primary commits only when a standby follows it. If all other members have more WAL,
/// they would need pg_rewind or a re-clone first. The winner therefore fetches that WAL before its promotion. In
/// asynchronous mode it does so to keep the commits that only a replica without a vote or with nofailover has. A
/// substitute (<see cref="Members.SubstituteRules"/>) cannot be promoted without the WAL of the candidate that it replaces.
/// </summary>
internal static class CatchUpRules
{
    /// <summary>
    /// So little is applied well within the time of a promotion, and not before the next look, however late that comes. What was received may end within a
    /// record, and is never applied to its end.
    /// </summary>
    internal const long LittleWalBytes = 256 * 1024 * 1024;

    /// <summary>The winner is eligible without this step, and clients are waiting.</summary>
    private const long LimitMs = 3_000;

    /// <summary>The member that the election of the current lease named as the source, or null.</summary>
    public static (NodeName Node, Lsn EndOfWal)? Source(ClusterState state)
    {
        if (state.Evidence.ElectionOf(state.Lease?.Epoch) is not { WalSource: { } source } won) return null;
        return won.SourceEnd.IsValid
            ? (source, won.SourceEnd)
            : (source, state.Members.GetValueOrDefault(source)?.HighWater?.Position.Lsn ?? default);
    }

    /// <summary>Whether there is a source and little to replay. PostgreSQL streams only after it has replayed its own WAL.</summary>
    public static bool IsNear(NodeView view, StandbyServer standby) =>
        Source(view.State) is { } source && Lsn.Lag(standby.ReplayLsn, source.EndOfWal) <= LittleWalBytes;

    /// <summary>The winner's next step; null when the promotion can go ahead.</summary>
    public static Decision? Decide(NodeView view, StandbyServer standby)
    {
        if (standby.AppliesLate || Source(view.State) is not { } source) return null;
        ActionResult? last = view.Memory.Actions.Last?.Context == ActionContexts.ContextOf(view.State) ? view.Memory.Actions.Last : null;
        bool isBehind = standby.ReachedLsn < source.EndOfWal;
        bool isRequired = standby.ReachedLsn < view.State.Lease!.ElectedWal?.End.Lsn && IsSubstitute(view.State);
        string reason = $"fetching WAL from {source.Node} before the promotion, "
            + (isRequired ? $"because this member was elected in place of {source.Node}" : $"so that {source.Node} needs no pg_rewind");
        bool begins = isRequired
            ? Progresses(view) && !RetryRules.FailedHere(view, ActionKind.Follow)
            : last is null && isBehind && IsNear(view, standby);
        if (standby.Upstream is null && begins)
            return Decision.Do(NodeRule.LeaderCatchUp, reason, new RunAction(new FollowAction(source.Node) { EndsTransactions = isRequired }));
        if (standby.Upstream != source.Node || last is { Succeeded: false }) return null;
        return isBehind && (isRequired ? Progresses(view) : view.NowMs - last?.EndedMs < LimitMs)
            ? Decision.Wait(NodeRule.LeaderCatchUp, reason)
            : Decision.Do(NodeRule.LeaderCatchUp, $"disconnecting from {source.Node} before the promotion", new RunAction(new FollowAction(null)));
    }

    private static bool IsSubstitute(ClusterState state) =>
        state.Evidence.ElectionOf(state.Lease?.Epoch) is { IsSubstitute: true };

    /// <summary>Required WAL is awaited until nothing has been received or replayed for <c>ttl</c>.</summary>
    private static bool Progresses(NodeView view)
    {
        ReplicationMemory seen = view.Memory.Replication;
        long sinceMs = Math.Max(seen.EpochSeen.AtMs, Math.Max(seen.WalArrived.AtMs, seen.Replayed.AtMs));
        return view.NowMs - sinceMs < view.State.Settings.TtlMs;
    }
}
