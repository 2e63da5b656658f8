using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Decisions;

public static partial class NodeDecisions
{
    /// <summary>
    /// Why nothing here may become writable, or null: what would stop PostgreSQL in time should the agent not be able to is not there.
    /// </summary>
    public static string? WhyUnprotected(NodeView view) =>
        view.WatchdogProblem is { } watchdog ? $"a watchdog is required but not usable: {watchdog}" : WhyUnguarded(view);

    /// <summary>Why there is no guard that would stop PostgreSQL in time, or null.</summary>
    internal static string? WhyUnguarded(NodeView view) => IsUnguarded(view) ? $"the guard process for automatic fencing is not available: {view.GuardProblem}" : null;

    /// <summary>Whether the kernel's watchdog is started before an action: before PostgreSQL can be writable, and never in pause.</summary>
    public static bool NeedsWatchdog(NodeAction action, DynamicConfiguration settings) => action.MayMakeWritable && !settings.Pause;

    /// <summary>
    /// Two servers on the same files destroy what both should keep, lease or not, and in pause too. The other host runs on; here everything ends at once. With
    /// nothing left the directory counts as unusable: a leader gives its leadership away, everybody else waits. What people run, and the cluster has nothing
    /// to do with, is theirs here too.
    /// </summary>
    private static Decision? TakenDirectory(NodeView view)
    {
        if (view.DirectoryTaken is not { } reason) return null;
        if (view.IsBusy) return Decision.Do(NodeRule.DataTaken, reason, new CancelAction(), new Fence());
        if (view.Server is ServerStopped) return null;
        return IsStranger(view.State, view.Data) && !view.IsManaged && !view.MayBeWritable
            ? Decision.Wait(NodeRule.DataTaken, reason)
            : Decision.Do(NodeRule.DataTaken, reason, new Fence());
    }

    /// <summary>A guard that died is replaced within a second; one that could not be for half of a lease will not come.</summary>
    private static bool IsUnguarded(NodeView view) =>
        view.GuardMissingSinceMs is { } since && view.NowMs - since >= view.State.Settings.TtlMs / 2;

    /// <summary>
    /// A leader without protection gives leadership to a node that has it. Without a guard a running primary stops too; a watchdog that is lost
    /// only bars new promotions, as with Patroni. In pause nothing is stopped.
    /// </summary>
    private static Decision? LeadUnprotected(NodeView view, LeaderLease lease)
    {
        if (view.State.Settings.Pause || WhyUnprotected(view) is not { } reason) return null;
        return view.Server switch
        {
            ServerStopped => Release(view, lease, VacancyReason.StartFailed, reason),
            PrimaryServer or ServerStarting or ServerUnresponsive or ServerRefusing when !IsUnguarded(view) => null,
            ServerRemnants => null,
            _ => Decision.Do(NodeRule.LeaderUnprotected, $"{reason}; stopping PostgreSQL so that another member can take over", new RunAction(new StopAction(false))),
        };
    }
}
