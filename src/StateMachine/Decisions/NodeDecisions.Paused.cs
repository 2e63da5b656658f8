using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Decisions;

public static partial class NodeDecisions
{
    /// <summary>Why a stopped PostgreSQL stays stopped in pause, and how to start it; null when the pause is not the reason.</summary>
    private static string? WhyStoppedInPause(NodeView view)
    {
        if (view is not { State.Settings.Pause: true, Server: ServerStopped, IsBusy: false, ShutdownRequested: false, Data: PresentData data }) return null;
        if (view.State.Members.GetValueOrDefault(view.Self)?.Fence is not null || StoppedByAgent(view)) return null;
        // The note about the disk is more useful.
        if (view.Disks.IsTroubled) return null;
        string what = data.ShutDownCleanly ? "was shut down, by an operator or with its container" : "crashed or was killed";
        // A restart is refused while the cluster has no leader.
        string restart = view.State.Leadership is Led ? "run patroni-raft restart for this member, or " : "run ";
        return $"PostgreSQL {what}, and is not started while the cluster is paused; {restart}patroni-raft resume";
    }
}
