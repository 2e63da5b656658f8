using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using static Patroni.Raft.StateMachine.Operations.OperationMove;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>The parameters of the replica phase of <c>restore --accept</c>.</summary>
/// <param name="Timeline">The timeline of the restored data.</param>
public sealed record RestoreReplicasParameters(uint Timeline)
{
    /// <summary>The kind of the operation.</summary>
    public const string Kind = Operation.Restore;
}

/// <summary>
/// Brings the replicas to the timeline of restored data. Their agents rewind them, and the planner orders a re-clone where that
/// fails. The operation starts before the primary restarts, so that no moment depends on the CLI.
/// </summary>
internal sealed class RestorePlanner() : OperationPlanner<RestoreReplicasParameters>(OperationParameters.Default.RestoreReplicasParameters)
{
    private const long RestartMs = 900_000;
    private const string Primary = "restart-primary", Replicas = Operation.RestoreReplicas;

    public override string Kind => RestoreReplicasParameters.Kind;

    public override bool YieldsTo(string kind, Operation operation) => kind is RestoreReplicasParameters.Kind or DemotionParameters.Kind;

    protected override OperationPlan Plan(RestoreReplicasParameters parameters, PlanInput input)
    {
        if (input.State is not { Leadership: Led led, Following: null }) return NotReady("the cluster has no primary");
        if (parameters.Timeline <= led.Promotion.Timeline.Value)
        {
            return NotReady($"the restored data is on timeline {parameters.Timeline}, but the cluster has since reached timeline {led.Promotion.Timeline}; "
                + "run the restore again");
        }
        return new OperationPlan.Ready(new(Primary, RestartMs) { Node = led.Lease.Holder },
            [$"Restart {led.Lease.Holder} with the restored data", "Rewind the replicas, and re-clone those that cannot be rewound"]);
    }

    protected override OperationMove Next(Operation operation, RestoreReplicasParameters parameters, PlanInput input)
    {
        (ClusterState state, OperationStep step) = (input.State, operation.Step);
        if (step.Name == Primary)
        {
            // A failover can reach the same timeline number, but never within the same epoch.
            if (state.RecordsPromotion(operation.Epoch, above: new(parameters.Timeline - 1))) return new Advance(new(Replicas, ReinitPlanner.CloneMs));
            return state.Leadership is Led led && led.Lease.Epoch != operation.Epoch
                ? new Fail($"{led.Lease.Holder} was elected leader during the restore, and may not have the restored data. Check 'list'")
                : new Wait($"{step.Node} to restart with the restored data", step.Node);
        }
        if (state.Leadership is not Led current) return new Wait("the cluster to have a primary");
        Member[] behind =
            [.. state.Members.Values.Where(member => member is { Presence: MemberPresence.Alive, Fence: null } && !Follows(state, member, current))];
        if (behind.FirstOrDefault(member => step.TaskOf(member.Name) is null && member.Name != state.Leader && CannotBeRewound(member)) is { } stuck)
        {
            var task = new MemberTask(stuck.Name, TaskKind.RecloneFromLeader) { Incarnation = stuck.Report.Incarnation };
            return new Advance(step with { Node = stuck.Name, Tasks = step.Tasks.Add(task) });
        }
        if (behind.FirstOrDefault(member => step.TaskOf(member.Name)?.State != TaskState.Failed) is { } first)
            return new Wait($"{first.Name} to follow timeline {current.Promotion.Timeline}{MemberProgress.Detail(state, first.Name)}",
                first.Name, first.Report.ReplayLsn);
        if (behind is [var failed, ..]) return new Fail($"{failed.Name}: {step.TaskOf(failed.Name)!.Reason}");
        // The task ends with the operation, so this member would keep its old data when it returns.
        return step.Tasks.FirstOrDefault(task => KeepsOldData(state, task)) is { } lost
            ? new Fail($"{lost.Node} became unavailable before its re-clone")
            : new Succeed($"every running member follows timeline {current.Promotion.Timeline}");
    }

    public override OperationUndo Undo(Operation operation, ClusterState state) => new(operation.Step.Name == Primary
        ? "No replica was re-cloned."
        : "The primary keeps the restored data. Run 'patroni-raft reinit CLUSTER MEMBER --from-leader' for each replica that cannot be rewound.");

    private static bool Follows(ClusterState state, Member member, Led led) =>
        member.Report is { State: PostgresState.Running } report && report.Timeline == led.Promotion.Timeline
        && (member.Name == state.Leader || report.ReplicationState.Length > 0);

    private static bool KeepsOldData(ClusterState state, MemberTask task) =>
        state.Members.GetValueOrDefault(task.Node) is { } member and not { Presence: MemberPresence.Alive, Fence: null }
        && member.Report.Incarnation == task.Incarnation;

    private static bool CannotBeRewound(Member member) =>
        member.Report.Problems.Items.Any(static problem => problem.Code == NodeRule.RejoinRewindFailed.Id || problem.Code == NodeRule.RejoinDiverged.Id);
}
