using Patroni.Raft.StateMachine.Events;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// In strict synchronous mode a new primary commits only when a standby follows it. If all other members have more WAL,
/// they would need pg_rewind or a re-clone first. The winner therefore fetches that WAL before its promotion.
/// </summary>
internal static class CatchUpRules
{
    /// <summary>Counted from the start of the election. The winner has every acknowledged commit without this step.</summary>
    private const long LimitMs = 5_000;

    /// <summary>The member that the election of the current lease named as the source, or null.</summary>
    public static CandidateVerdict? Source(ClusterState state) =>
        state.Events.LastOrDefault(static record => record.Event is LeaderElected)?.Event is LeaderElected { WalSource: { } source } won
        && won.Epoch == state.Lease?.Epoch
            ? won.Candidates.FirstOrDefault(candidate => candidate.Node == source)
            : null;

    /// <summary>The winner's next step; null when the promotion can go ahead.</summary>
    public static Decision? Decide(NodeView view, StandbyServer standby)
    {
        if (standby.AppliesLate || Source(view.State) is not { } source) return null;
        ActionResult? last = view.LastAction?.Context == NodeDecisions.ContextOf(view.State) ? view.LastAction : null;
        bool isWanted = standby.ReachedLsn < (Lsn)source.EndOfWal && view.NowMs - view.VacancyAtMs < LimitMs;
        string reason = $"fetching WAL from {source.Node} before the promotion, so that {source.Node} needs no pg_rewind";
        if (standby.Upstream is null && last is null && isWanted)
            return Decision.Do(NodeRule.LeaderCatchUp, reason, new RunAction(new FollowAction(source.Node)));
        if (standby.Upstream != source.Node || last is { Succeeded: false }) return null;
        return isWanted
            ? Decision.Wait(NodeRule.LeaderCatchUp, reason)
            : Decision.Do(NodeRule.LeaderCatchUp, $"disconnecting from {source.Node} before the promotion", new RunAction(new FollowAction(null)));
    }
}
