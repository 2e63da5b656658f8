using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>Questions about members that several planners ask.</summary>
internal static class MemberProgress
{
    /// <summary>Why a member does not run in its role and receive WAL, or null.</summary>
    public static string? WhyUnhealthy(ClusterState state, Member member)
    {
        MemberReport report = member.Report;
        if (member.Presence != MemberPresence.Alive) return $"the agent of {member.Name} is not reporting";
        if (report.State != PostgresState.Running) return $"PostgreSQL on {member.Name} is not running";
        if (member.Name == state.Leader) return report.Role is PostgresRole.Primary or PostgresRole.StandbyLeader ? null : $"{member.Name} is not promoted yet";
        // A delayed replica, which has the tag nofailover, reconnects only when it has replayed its own WAL. That can take the whole delay.
        if (report.Tags.FailoverPriority <= 0) return null;
        bool receives = report.IsStreaming || (report.Tags.NoStream && report.ReplicationState.Follows);
        return receives ? null : $"{member.Name} is not streaming";
    }

    /// <summary>What a member reports about its work or its trouble, in parentheses; empty if there is nothing.</summary>
    public static string Detail(ClusterState state, NodeName node) => state.Members.GetValueOrDefault(node) switch
    {
        { Presence: not MemberPresence.Alive } => " (its agent is not reporting)",
        { Report.ActionProgress: { Length: > 0 } progress } => $" ({progress})",
        { Report.Note: { Length: > 0 } note } => $" ({note})",
        _ => "",
    };

    /// <summary>The failure of a task or the wait for one; null when all tasks of the step are done.</summary>
    public static OperationMove? AwaitTasks(OperationStep step, ClusterState state)
    {
        if (step.Tasks.FirstOrDefault(static task => task.State == TaskState.Failed) is { } failed) return new OperationMove.Fail($"{failed.Node}: {failed.Reason}");
        return step.Tasks.FirstOrDefault(task => task.IsOpen && state.Members.ContainsKey(task.Node)) is { } open ? Await(open, state) : null;
    }

    public static OperationMove.Wait Await(MemberTask task, ClusterState state)
    {
        string work = task switch
        {
            { Kind: TaskKind.Verify, Position.IsValid: true } => $"replay WAL up to {task.Position}",
            { Kind: TaskKind.Verify } => "report that PostgreSQL runs and has read the current configuration",
            { Kind: TaskKind.CheckRemote } => "check the remote primary",
            { Kind: TaskKind.CheckArchive } => "check that the WAL archive is readable",
            { Kind: TaskKind.PrepareUpgrade } => "finish its checks",
            { Kind: TaskKind.StopPrimary or TaskKind.StepDown } => "stop PostgreSQL",
            { Kind: TaskKind.ConfirmReserve } => "confirm that it can take over",
            { Kind: TaskKind.RunUpgrade } => "finish pg_upgrade",
            { Kind: TaskKind.FetchManifest } => "replay the shutdown checkpoint and copy the manifest",
            { Kind: TaskKind.ChangeVersion } => $"run PostgreSQL {state.Upgrade?.Major}",
            { Kind: TaskKind.Analyze } => "rebuild the statistics",
            { Reclones: true, State: TaskState.Pending } => "stop PostgreSQL and remove its data",
            { Reclones: true } => "finish its clone",
            _ => "restart PostgreSQL",
        };
        Lsn replayed = state.Members.GetValueOrDefault(task.Node)?.Report.ReplayLsn ?? default;
        return new($"{task.Node} to {work}{Detail(state, task.Node)}", task.Node, replayed < task.Position ? replayed : default);
    }
}
