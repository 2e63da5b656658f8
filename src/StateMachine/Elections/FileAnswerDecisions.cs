using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Elections;

/// <summary>Lets a standby that cannot be queried answer a leader election from its WAL files.</summary>
internal static class FileAnswerDecisions
{
    /// <summary>The next step, or null while the member waits for PostgreSQL.</summary>
    public static Decision? Decide(NodeView view, Vacancy vacancy, int priority, DataContinuity continuity)
    {
        if (End(view) is { } end)
        {
            if (LaterWalRules.WhyDeclines(view, end.Timeline, end.Lsn) is { } later) return ElectionDecisions.DeclineOnce(view, vacancy, later);
            var stand = new Stand(default, view.Self, ((PresentData)view.Data).Incarnation, end.Timeline, end.Lsn,
                ReplayLsn: default, priority, end.History, 0)
            { Continuity = continuity, HasNoLaterWal = LaterWalRules.HasNoneElsewhere(view, end.Timeline) };
            return Decision.Do(NodeRule.ElectionStand,
                $"entering the leader election with timeline {end.Timeline} and WAL up to {end.Lsn}, as read from the WAL files",
                new Propose(new StandForElection(vacancy.Id, view.Self, stand.Incarnation, end.Timeline, end.Lsn,
                    stand.ReplayLsn, MayLead(view, vacancy, stand) ? priority : 0, end.History)
                { Continuity = continuity, HasNoLaterWal = stand.HasNoLaterWal }));
        }
        if (!UnqueryableRules.NeedsRestart(view))
        {
            return view is { Server: ServerRefusing refusing, WasStartedDetached: false }
                ? ElectionDecisions.DeclineOnce(view, vacancy, refusing.Reason)
                : null;
        }
        string reason = UnqueryableRules.WhyStuck(view)!;
        if (!IsNeeded(view, vacancy)) return ElectionDecisions.DeclineOnce(view, vacancy, reason);
        if (UnqueryableRules.Restart(view, "the leader election") is not { } restart)
        {
            return ElectionDecisions.DeclineOnce(view, vacancy,
                $"{reason}, and the restart failed: {RetryRules.AttemptsOf(view, ActionKind.Restart)!.Reason}");
        }
        // Otherwise the first member that has restarted would win without a comparison with this member's WAL.
        return vacancy.Declines.ContainsKey(view.Self) && !RetryRules.FailedHere(view, ActionKind.Restart)
            ? Decision.Do(NodeRule.ElectionWithdraw, "the leader election needs the WAL position of this member",
                new Propose(new WithdrawFromElection(vacancy.Id, view.Self, "the member restarts to answer from its WAL files")))
            : FormerWalRules.BeforeRestart(view) ?? restart;
    }

    /// <summary>The position to stand with, or null. It includes WAL that the member had before its restart.</summary>
    public static LocalWalEnd? End(NodeView view) =>
        UnqueryableRules.End(view) is { } end ? end with { Lsn = FormerWalRules.EndOf(view, end.Timeline, end.Lsn) } : null;

    /// <summary>
    /// Whether a candidacy may have a priority above 0. A promotion releases a replayed lock, but does not repair a
    /// login. A member that rejects its agent therefore leads only if no other member can, even with this member's WAL.
    /// </summary>
    public static bool MayLead(NodeView view, Vacancy vacancy, Stand stand)
    {
        if (view.Server is not ServerRefusing) return true;
        if (!Fitness.MayLeadWithoutSql(view.State, view.Self) || AwaitsOthers(view, vacancy)) return false;
        Vacancy asSource = vacancy with
        {
            Stands = vacancy.Stands.SetItem(view.Self, stand with { FailoverPriority = 0 }),
            Declines = vacancy.Declines.Remove(view.Self),
        };
        return ElectionRules.Judge(view.State, asSource).Winner is not { } other || vacancy.Barred.Contains(other.Node);
    }

    /// <summary>A member that is still starting or replaying answers after <c>ttl</c> at the latest.</summary>
    private static bool AwaitsOthers(NodeView view, Vacancy vacancy) =>
        vacancy.Candidate != view.Self && view.State.Peers.Values.Any(peer =>
            peer.Name != view.Self && peer.Name != vacancy.FormerHolder && NonVoterRules.TakesPartInElections(view.State, peer)
            && view.State.Members.GetValueOrDefault(peer.Name) is { Presence: MemberPresence.Alive, Fence: null }
            && !vacancy.HasAnswered(peer.Name));

    /// <summary>A standby that has been open may still serve readers, so it restarts only for an election without a winner.</summary>
    private static bool IsNeeded(NodeView view, Vacancy vacancy) =>
        view.Server is ServerStarting
        || (!(view.Server is ServerRefusing && view.State.IsStandbyCluster)
            && (vacancy.Candidate == view.Self
                || (vacancy.LastFruitlessIndex > 0 && ElectionRules.Judge(view.State, vacancy).Winner is null)));
}
