using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;

namespace Patroni.Raft.StateMachine.Replicas;

/// <summary>Restarts a standby that runs but fails every new login, as it does after its shared memory files were deleted.</summary>
internal static class BrokenLoginDecisions
{
    /// <summary>The time in which the reports of other standbys with the same fault arrive.</summary>
    internal const long SettleMs = 5_000;

    /// <summary>The longest wait for another standby, whose own restart may never come or never help.</summary>
    internal const long TurnMs = 60_000;

    /// <summary>Whether the standby needs the restart, and may have it as far as this member alone is concerned.</summary>
    internal static bool IsRestartDue(NodeView view) =>
        view is { Observed.Postgres.Rehearsals.NeedsRestart: true, State.Settings.Pause: false }
        && view.Server is StandbyServer or ServerRefusing { Role: PostgresRole.Replica }
        && !RetryRules.TooSoon(view, ActionKind.Restart);

    /// <summary>The restart, or null. A standby that may be streaming keeps that connection unless it is sure to get another.</summary>
    internal static Decision? Restart(NodeView view)
    {
        if (!IsRestartDue(view) || AwaitsTurn(view)) return null;
        bool mayStream = view.State.Leadership is Led && view.Server is not StandbyServer { IsStreaming: false };
        if (mayStream && !view.Observed.Postgres.Rehearsals.UpstreamAccepts) return null;
        return SyncDecisions.LeaveSetFirst(view,
            RestartDecisions.Restart(view, NodeRule.FollowRefusedRestart, "restarting PostgreSQL, because all new logins fail", null));
    }

    /// <summary>
    /// Standbys restart one at a time, in the order of their names, so that one always confirms commits. An election
    /// does not wait, because a standby can become a candidate only after its restart.
    /// </summary>
    private static bool AwaitsTurn(NodeView view)
    {
        long waitedMs = view.NowMs - (view.Observed.Postgres.Rehearsals.NeedsRestartSinceMs ?? 0);
        if (view.State.Leadership is not Led || waitedMs >= TurnMs) return false;
        return waitedMs < SettleMs || view.State.Members.Values.Any(other =>
            other.Name != view.Self && other.Name != view.State.Leader && other.Presence == MemberPresence.Alive
            && (other.Report.State != PostgresState.Running
                || (RehearsalRules.LoginsFail(other.Report) && other.Name.CompareTo(view.Self) < 0)));
    }
}
