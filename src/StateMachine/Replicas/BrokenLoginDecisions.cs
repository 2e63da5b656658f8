using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;

namespace Patroni.Raft.StateMachine.Replicas;

/// <summary>Restarts a standby that runs but fails every new login, as it does after its shared memory files were deleted.</summary>
internal static class BrokenLoginDecisions
{
    /// <summary>Whether the standby needs the restart, and may have it as far as this member alone is concerned.</summary>
    internal static bool IsRestartDue(NodeView view) =>
        view is { Observed.Postgres.Rehearsals.NeedsRestart: true, State.Settings.Pause: false }
        && view.Server is StandbyServer or ServerRefusing { Role: PostgresRole.Replica }
        && !RetryRules.TooSoon(view, ActionKind.Restart);

    /// <summary>The restart, or null. A standby that may be streaming keeps that connection unless it is sure to get another.</summary>
    internal static Decision? Restart(NodeView view)
    {
        if (!IsRestartDue(view)) return null;
        bool mayStream = view.State.Leadership is Led && view.Server is not StandbyServer { IsStreaming: false };
        if (mayStream && !view.Observed.Postgres.Rehearsals.UpstreamAccepts) return null;
        return SyncDecisions.LeaveSetFirst(view,
            RestartDecisions.Restart(view, NodeRule.FollowRefusedRestart, "restarting PostgreSQL, because all new logins fail", null));
    }
}
