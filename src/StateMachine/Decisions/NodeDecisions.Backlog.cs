using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// A standby that applies late (<c>recovery_min_apply_delay</c>) has WAL of hours to apply when it is elected. A promotion ends the delay as well, but it may
/// take no longer than a start, and whoever is killed in the middle of it begins at its last restart point again. So the delay ends first, and the promotion
/// comes when little is left.
/// </summary>
public static partial class NodeDecisions
{
    /// <summary>
    /// So little is applied well within the time of a promotion, and not before the next look, however late that comes. What was received may end within a
    /// record, and is never applied to its end.
    /// </summary>
    internal const long LittleWalBytes = 256 * 1024 * 1024;

    /// <summary>A replay that stands still for so long waits for something that only a promotion ends, such as a pause.</summary>
    private const long StandstillMs = 60_000;

    /// <summary>What comes before the promotion of a standby that has much to apply; null when nothing does, or nothing more.</summary>
    private static Decision? ApplyFirst(NodeView view, StandbyServer standby)
    {
        if (!standby.AppliesLate && CatchUpRules.IsNear(view, standby)) return null;
        // Nothing else points a standby anywhere between its election and its promotion.
        ActionResult? ended = view.LastAction is { Kind: ActionKind.Follow } last && last.Context == ContextOf(view.State) ? last : null;
        if (ended is null && standby.AppliesLate)
        {
            return Decision.Do(NodeRule.LeaderEndDelay, "turning off recovery_min_apply_delay to replay the delayed WAL before the promotion",
                new RunAction(new FollowAction(standby.Upstream) { EndsDelay = true }));
        }
        // An agent that was started again does not know of a delay that it ended, only what is left to apply. Where another node can take over it does when the
        // promotion takes too long, which is sooner.
        if (ended is null ? SwitchoverRules.IsFailoverPossible(view.State, view.Self, default) : !ended.Succeeded) return null;
        bool hasLittle = standby.EndOfWal.IsValid && Lsn.Lag(standby.ReplayLsn, standby.EndOfWal) <= LittleWalBytes;
        return hasLittle || standby.Refused is not null || view.NowMs - Math.Max(view.ReplayedAtMs, ended?.EndedMs ?? 0) > StandstillMs
            ? null
            : Decision.Wait(NodeRule.LeaderApplyFirst, "this member won the leader election and will be promoted when it has replayed most of its remaining WAL");
    }
}
