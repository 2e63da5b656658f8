using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>The parameters of a re-clone.</summary>
/// <param name="Member">The replica whose data is replaced.</param>
/// <param name="FromLeader">Take a base backup of the leader, whatever <c>create_replica_methods</c> says.</param>
/// <param name="Force">Cancel what the member is doing, such as an earlier clone.</param>
public sealed record ReinitParameters(string Member, bool FromLeader = false, bool Force = false)
{
    /// <summary>The kind of the operation.</summary>
    public const string Kind = "reinit";
}

/// <summary>Re-clones replicas. A request for a further replica joins the running operation, so that the clones run in parallel.</summary>
internal sealed class ReinitPlanner() : OperationPlanner<ReinitParameters>(OperationParameters.Default.ReinitParameters)
{
    /// <summary>The limit for a clone, in milliseconds. The member continues after it.</summary>
    internal const long CloneMs = 86_400_000;

    /// <summary>A request that waits behind another problem must not remove the data hours later.</summary>
    private const long RemoveMs = 600_000;
    private const string Remove = "remove-data", Clone = "clone";

    public override string Kind => ReinitParameters.Kind;

    public override bool YieldsTo(string kind, Operation operation) =>
        kind != Kind && operation.Step.Tasks.All(static task => task.State != TaskState.Pending);

    protected override OperationPlan Plan(ReinitParameters parameters, PlanInput input)
    {
        ClusterState state = input.State;
        var node = new NodeName(parameters.Member);
        if (state.Members.GetValueOrDefault(node) is not { } member) return Invalid($"'{node}' is not a member of the cluster");
        if (state.Leader == node) return NotReady($"{node} is the leader, and only a replica can be re-cloned");
        if (state.Leadership is not Led) return NotReady("Cluster has no leader, can not reinitialize");
        if (member.Presence != MemberPresence.Alive) return NotReady($"the agent of {node} is not reporting");
        if (member.Fence is not null) return NotReady($"{node} was manually fenced; first run: patroni-raft unfence {node}");
        ImmutableArray<MemberTask> others = state.Operation is { Kind: ReinitParameters.Kind } running ? running.Step.Tasks : [];
        if (!parameters.Force && (member.Report is { State: PostgresState.CreatingReplica, ActionProgress.Length: > 0 }
            || others.Any(task => task.Node == node && task.IsOpen)))
            return new OperationPlan.Refused(OutcomeCode.IllegalTransition, "reinitialize already in progress");
        var task = new MemberTask(node, parameters.FromLeader ? TaskKind.RecloneFromLeader : TaskKind.Reclone)
        { Incarnation = member.Report.Incarnation, Interrupts = parameters.Force };
        var step = new OperationStep(Remove, RemoveMs) { Node = node, Tasks = others.RemoveAll(other => other.Node == node).Add(task) };
        string source = parameters.FromLeader ? $" from {state.Leader}" : "";
        return new OperationPlan.Ready(step, [$"Stop PostgreSQL on {node}, and delete its data", $"Clone {node}{source}, and start it as a replica"]) { Joins = true };
    }

    protected override OperationMove Next(Operation operation, ReinitParameters parameters, PlanInput input)
    {
        OperationStep step = operation.Step;
        MemberTask[] open = [.. step.Tasks.Where(task => task.IsOpen && input.State.Members.ContainsKey(task.Node)).OrderBy(static task => task.State)];
        if (open is [{ State: TaskState.Begun }, ..] && step.Name == Remove) return new OperationMove.Advance(step with { Name = Clone, TimeoutMs = CloneMs });
        // The failure of one member does not withdraw the tasks of the others.
        if (open is [var first, ..]) return MemberProgress.Await(first, input.State);
        if (step.Tasks.FirstOrDefault(static task => task.IsOpen) is { } removed) return new OperationMove.Fail($"{removed.Node} was removed from the cluster");
        return MemberProgress.AwaitTasks(step, input.State)
            ?? new OperationMove.Succeed($"re-cloned {string.Join(", ", step.Tasks.Select(static task => task.Node))}");
    }

    public override OperationUndo Undo(Operation operation, ClusterState state) =>
        new(operation.Step.Tasks.Any(static task => task.IsOpen) ? "A member that has already removed its data continues to clone." : "");
}
