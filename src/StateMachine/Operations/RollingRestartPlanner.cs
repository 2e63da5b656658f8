using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using static Patroni.Raft.StateMachine.Operations.OperationMove;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>The parameters of a rolling restart. Without <paramref name="Pending"/> and <paramref name="PgVersion"/>, every member restarts.</summary>
/// <param name="Pending">Restart the members that have pending parameters.</param>
/// <param name="PgVersion">Restart the members whose PostgreSQL is older than this minor version.</param>
/// <param name="Schedule">When to begin; null for now.</param>
/// <param name="Drain">How long a replica fails its health checks before it restarts, in seconds.</param>
/// <param name="Timeout">How long each step may take, in seconds; null for 300 s without progress.</param>
public sealed record RollingRestartParameters(
    bool Pending = false, string? PgVersion = null, DateTimeOffset? Schedule = null, double Drain = 10, double? Timeout = null)
{
    /// <summary>The kind of the operation.</summary>
    public const string Kind = "rolling-restart";
}

/// <summary>
/// Restarts one member at a time. Between two restarts, <c>inspect</c> gets a new report from every member, and
/// <c>catch-up</c> waits until every replica has replayed the leader's position from that report.
/// </summary>
internal sealed class RollingRestartPlanner() : OperationPlanner<RollingRestartParameters>(OperationParameters.Default.RollingRestartParameters)
{
    private const string Scheduled = "scheduled", Inspect = "inspect", CatchUp = "catch-up", Drain = "drain", Restart = "restart", Switchover = "switchover";

    public override string Kind => RollingRestartParameters.Kind;

    protected override bool HasTimeout(RollingRestartParameters parameters, OperationStep step) => parameters.Timeout is not null;

    protected override OperationPlan Plan(RollingRestartParameters parameters, PlanInput input)
    {
        ClusterState state = input.State;
        if ((CheckTimeout(parameters.Timeout) ?? CheckRequest(parameters, input)) is { } invalid) return invalid;
        if (WhyNotNow(state) is { } obstacle) return NotReady($"cannot start a rolling restart: {obstacle}");
        var order = new RollingRestartOrder(state, parameters, []);
        if (WhyUnhealthy(state, order) is { } unhealthy)
            return NotReady($"cannot start a rolling restart: {unhealthy}. Repair the member, or exclude it with 'patroni-raft maintenance on MEMBER'");
        ImmutableArray<Member> restarts = order.Remaining();
        if (restarts.Select(member => WhyCommitsWouldBlock(state, order, member)).FirstOrDefault(static why => why is not null) is { } blocked)
            return NotReady(blocked);
        long timeoutMs = Milliseconds(parameters.Timeout);
        OperationStep first = parameters.Schedule is { } at
            ? new(Scheduled, at.ToUnixTimeMilliseconds() - input.UnixNowMs + timeoutMs)
            : Verify(new(Inspect, timeoutMs), order, default);
        return new OperationPlan.Ready(first, [.. Describe(parameters, order, restarts)])
        {
            Warnings = [.. Warnings(state, order, restarts)],
            DemotesPrimary = restarts.Contains(order.Leader) && order.SwitchesOver,
        };
    }

    protected override OperationMove Next(Operation operation, RollingRestartParameters parameters, PlanInput input)
    {
        (ClusterState state, OperationStep step) = (input.State, operation.Step);
        if (step.Name == Scheduled && parameters.Schedule is { } at)
        {
            if (input.UnixNowMs < at.ToUnixTimeMilliseconds()) return new Wait($"the scheduled time {TimeText.Utc(at)}");
            if (input.UnixNowMs >= operation.DeadlineUnixMs) return new Fail($"the restart could not begin at the scheduled time {TimeText.Utc(at)}");
        }
        // A failover has changed the role of the member, so its restart is planned again.
        if (step is { Name: Restart, Tasks: [{ State: not TaskState.Done } restart] } && state.Leader is { } leader
            && (restart.Kind == TaskKind.RestartLeader) != (restart.Node == leader))
            step = step with { Node = null, Drains = false, Tasks = [] };
        if (MemberProgress.AwaitTasks(step with { Tasks = step.Tasks.RemoveAll(task => IsExcluded(state, task)) }, state) is { } tasks) return tasks;
        if (WhyNotNow(state) is { } obstacle)
        {
            return step.Name == Switchover && state.Leader is { } holder
                ? new Wait($"the switchover from {step.Node} to finish{MemberProgress.Detail(state, holder)}", holder)
                : new Wait(step.Name == Switchover ? $"the switchover from {step.Node} to finish" : $"the cluster to be ready ({obstacle})");
        }
        var order = new RollingRestartOrder(state, parameters, step.Done);
        OperationStep next = step with { TimeoutMs = Milliseconds(parameters.Timeout), Tasks = [] };
        if (step.Name == Switchover && step.Node == state.Leader) return new Fail($"the switchover from {step.Node} failed: {WhyNoSwitchover(operation, state)}");
        if (step.Name is Scheduled or Restart or Switchover) return new Advance(Verify(next with { Name = Inspect }, order, default));
        if (order.Members.FirstOrDefault(member => MemberProgress.WhyUnhealthy(state, member) is not null) is { } unhealthy)
            return new Wait($"every member to be healthy: {WhyUnhealthy(state, order)}", unhealthy.Name, unhealthy.Report.ReplayLsn);
        return step.Name switch
        {
            Inspect => new Advance(Verify(next with { Name = CatchUp }, order, Lsn.Max(order.Leader.Report.WriteLsn, order.Leader.Report.ReplayLsn))),
            Drain => AfterDrain(operation, next, order, parameters, input),
            _ => AfterCatchUp(next, order, parameters, state),
        };
    }

    public override OperationUndo Undo(Operation operation, ClusterState state)
    {
        OperationStep step = operation.Step;
        string done = step.Done.IsEmpty ? "No member has finished its restart." : $"Restarted: {string.Join(", ", step.Done.Distinct())}.";
        string note = step.Name is Restart or Switchover && step.Tasks.All(static task => task.IsOpen)
            ? $"{done} If {step.Node} has already stopped PostgreSQL, its agent starts PostgreSQL again."
            : step is { Name: Inspect or CatchUp, Node: { } latest } ? $"{done} {latest} has restarted, but its result is not confirmed." : done;
        bool requested = state.Handover?.RequestIndex == operation.StepIndex && state.Leader == step.Node;
        return new(note, requested ? new ClearHandover(operation.StepIndex, $"operation {operation.Id} ended") : null);
    }

    private static OperationMove AfterCatchUp(OperationStep step, RollingRestartOrder order, RollingRestartParameters parameters, ClusterState state)
    {
        if (step.Node is { } restarted)
        {
            if (order.Members.FirstOrDefault(member => member.Name == restarted) is { } known && order.WhyUnmet(known) is { } unmet) return new Fail(unmet);
            step = step with { Done = step.Done.Add(restarted) };
            order = new(state, parameters, step.Done);
        }
        if (order.Remaining() is not [var member, ..])
            return new Succeed(step.Done.IsEmpty ? "no member needed a restart" : $"restarted {string.Join(", ", step.Done)}; the leader is {state.Leader}");
        if (WhyCommitsWouldBlock(state, order, member) is { } blocked) return new Fail(blocked);
        step = step with { Node = member.Name, Drains = member.Name != state.Leader };
        if (step.Drains) return new Advance(step with { Name = Drain, TimeoutMs = step.TimeoutMs + Milliseconds(parameters.Drain) });
        if (!order.SwitchesOver) return new Advance(step with { Name = Restart, Tasks = [new(member.Name, TaskKind.RestartLeader)] });
        // Every replica has just replayed the leader's position, so replication lag does not rule out any of them.
        TakeoverAssessment choice = Takeover.Assess(state, TakeoverPurpose.Switchover);
        return choice.Best(ObstacleKind.Lag) is { } candidate
            ? new Advance(step with { Name = Switchover, Drains = true }, new RequestHandover(HandoverKind.Switchover, member.Name, candidate, null, null))
            : new Wait($"a candidate for the switchover ({choice.Refusal})");
    }

    private static OperationMove AfterDrain(
        Operation operation, OperationStep step, RollingRestartOrder order, RollingRestartParameters parameters, PlanInput input)
    {
        ClusterState state = input.State;
        // A failover, or an operator, has changed the member's place in the order.
        if (order.Members.FirstOrDefault(member => member.Name == step.Node) is not { } replica || replica.Name == state.Leader)
            return new Advance(Verify(step with { Name = Inspect, Node = null, Drains = false }, order, default));
        if (WhyCommitsWouldBlock(state, order, replica) is { } blocked) return new Fail(blocked);
        if (state.Sync.Contains(replica.Name, replica.Report.Incarnation) && order.Substitutes(replica.Name) > 0)
            return new Wait($"another standby to replace {replica.Name} in the synchronous set");
        return input.UnixNowMs - operation.ChangedUnixMs < Milliseconds(parameters.Drain)
            ? new Wait($"the end of the drain time, in which {replica.Name} fails its health checks")
            : new Advance(step with { Name = Restart, Tasks = [new(replica.Name, TaskKind.RestartReplica)] });
    }

    private static OperationStep Verify(OperationStep step, RollingRestartOrder order, Lsn position) => step with
    {
        Tasks = [.. order.Members.Where(member => !position.IsValid || member.Name != order.Leader.Name)
            .Select(member => new MemberTask(member.Name, TaskKind.Verify) { Position = position })],
    };

    private static bool IsExcluded(ClusterState state, MemberTask task) =>
        task.Kind == TaskKind.Verify && task.Node != state.Leader && state.Members.GetValueOrDefault(task.Node) is { IsSetAside: true };

    private static OperationPlan? CheckRequest(RollingRestartParameters parameters, PlanInput input)
    {
        if (parameters.Drain is not (>= 0 and <= LongestSeconds)) return Invalid($"drain must be from 0 to {LongestSeconds} seconds");
        if (parameters.Schedule?.ToUnixTimeMilliseconds() < input.UnixNowMs) return Invalid("cannot schedule a restart in the past");
        if (parameters.PgVersion is not { } text) return null;
        if (ServerVersionText.Explain(text, out int version) is { } problem) return Invalid(problem);
        int major = input.State.Members.Values.Select(static member => member.Report.ServerVersion).DefaultIfEmpty().Max() / 10_000;
        return major > 0 && version / 10_000 > major ? Invalid($"a restart cannot upgrade PostgreSQL {major} to {text}; use 'patroni-raft upgrade'") : null;
    }

    internal static string? WhyNotNow(ClusterState state)
    {
        if (state.Leadership is not Led led || !state.Members.ContainsKey(led.Lease.Holder)) return "the cluster has no primary";
        if (state.Settings.Pause) return "the cluster is paused; run 'patroni-raft resume'";
        if (state.Following is { HasBegun: false }) return "the cluster is being demoted";
        if (state.Handover is not { } request) return null;
        return request.ScheduledAtUnixMs is null ? "a switchover is in progress" : "a switchover is scheduled; cancel it with 'patroni-raft flush CLUSTER switchover'";
    }

    private static string? WhyUnhealthy(ClusterState state, RollingRestartOrder order) =>
        order.Members.Select(member => MemberProgress.WhyUnhealthy(state, member)).FirstOrDefault(static why => why is not null);

    private static string? WhyCommitsWouldBlock(ClusterState state, RollingRestartOrder order, Member member) =>
        StrictRules.IsStrict(state) && order.IsIrreplaceable(member) && order.Substitutes(member.Name) == 0
            ? $"commits would block while {member.Name} restarts, because it is the only synchronous standby and synchronous mode is strict. "
                + "Add a standby, or turn synchronous_mode_strict off for the restart"
            : null;

    internal static string WhyNoSwitchover(Operation operation, ClusterState state) =>
        state.Events.Select(static record => record.Event).OfType<HandoverCleared>()
            .LastOrDefault(cleared => cleared.RequestIndex == operation.StepIndex)?.Reason
            ?? $"{state.Leader} is still the leader; see 'patroni-raft explain'";

    private static IEnumerable<string> Describe(RollingRestartParameters parameters, RollingRestartOrder order, ImmutableArray<Member> restarts)
    {
        if (parameters.Schedule is { } at) yield return $"Wait until {TimeText.Utc(at)}, and determine the order again";
        if (restarts.IsEmpty) yield return "No member needs a restart at present";
        foreach (Member member in restarts)
        {
            yield return member.Name != order.Leader.Name ? $"Drain the replica {member.Name}, restart it, and wait until it has caught up"
                : order.SwitchesOver ? $"Switch over from {member.Name} to a replica, restart {member.Name}, and wait until it has caught up"
                : $"Restart the leader {member.Name} in place";
        }
    }

    private static IEnumerable<string> Warnings(ClusterState state, RollingRestartOrder order, ImmutableArray<Member> restarts)
    {
        if (restarts.Contains(order.Leader) && !order.SwitchesOver)
        {
            string cause = order.Lowered.IsEmpty ? "no replica can take over" : $"{string.Join(", ", order.Lowered)} must be lowered on the leader first";
            yield return $"{order.Leader.Name} restarts without a switchover, because {cause}. Writes fail or wait until it has restarted";
        }
        else if (restarts.Contains(order.Leader))
        {
            foreach (Member member in order.Members.Where(member => member.Name != state.Leader && CollationRules.HasMismatch(state, member.Name)))
                yield return CollationRules.Warning(member.Name.Value);
        }
        foreach (Member member in restarts.Distinct().Where(order.IsIrreplaceable))
        {
            yield return OnlyStandby.Warning(state, member)
                ?? $"commits have fewer synchronous standbys than synchronous_node_count while {member.Name} restarts";
        }
        foreach (Member member in state.Members.Values.Except(order.Members))
            yield return $"{member.Name} is not restarted, because it is {(member.Fence is null ? "in node maintenance" : "manually fenced")}";
    }
}
