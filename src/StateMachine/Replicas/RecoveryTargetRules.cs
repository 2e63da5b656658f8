using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Replicas;

/// <summary>
/// Handles a standby that an operator has started with a recovery target. Such a standby keeps confirming WAL, but a
/// promotion would end at the target. PostgreSQL reads the target only at its start, and the agent's starts have none.
/// </summary>
internal static class RecoveryTargetRules
{
    /// <summary>
    /// The target that keeps this member from leading, or null. A standby leader is not promoted, so it may keep its
    /// target.
    /// </summary>
    public static string? TargetOf(NodeView view) =>
        view.Server is StandbyServer { RecoveryTarget: { Length: > 0 } target } && !view.State.Settings.IsStandbyCluster
            ? target
            : null;

    /// <summary>
    /// The restart without the target; null if there is no target, or if a restart has just failed to remove it.
    /// </summary>
    public static Decision? Restart(NodeView view, NodeRule rule,
        string because = "a promotion would discard the WAL after that target") =>
        TargetOf(view) is { } target
        && !(view.Memory.Actions.Last is { Kind: ActionKind.Restart } last
            && last.Context == ActionContexts.ContextOf(view.State))
            ? Decision.Do(rule, $"restarting PostgreSQL without {target}, because {because}",
                new RunAction(new RestartAction(null, null)))
            : null;

    /// <summary>The problem of such a standby, or null.</summary>
    public static MemberProblem? Problem(NodeObservation world) =>
        world.Server is StandbyServer { RecoveryTarget: { Length: > 0 } target }
            ? new(ProblemCodes.RecoveryTarget, $"PostgreSQL runs with {target}, so {EffectIn(world.State)}; "
                + $"to remove the target now, run: patroni-raft restart {world.Self}")
            : null;

    private static string EffectIn(ClusterState state) => state.Settings.IsStandbyCluster
        ? "its replay ends at that target"
        : "this member is promoted only if no other member can be, and after a restart without the target";
}
