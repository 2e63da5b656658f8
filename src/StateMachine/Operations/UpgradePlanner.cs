using System.Collections.Immutable;
using System.Text.Json;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using static Patroni.Raft.StateMachine.Operations.OperationMove;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>
/// Upgrades the cluster to a new major version. Until the commit, the standbys run unchanged, and only the operation keeps the
/// primary stopped: whatever ends the operation is a complete rollback. After the commit, the members follow
/// <see cref="ClusterState.Upgrade"/> with or without the operation.
/// </summary>
/// <param name="onlyChecks">Whether the operation ends after the checks on the members.</param>
internal sealed class UpgradePlanner(bool onlyChecks) : OperationPlanner<UpgradeParameters>(OperationParameters.Default.UpgradeParameters)
{
    private const string Check = "check", CatchUp = "catch-up", Stop = "stop-primary", Convert = "pg_upgrade", Copy = "copy-manifest",
        Start = "start-primary";

    private const double StepSeconds = 1800;

    public override string Kind => onlyChecks ? UpgradeParameters.CheckKind : UpgradeParameters.Kind;

    public override bool YieldsTo(string kind, Operation operation) =>
        operation.Step.Name is Start or UpgradeSettling.Step && kind is UpgradeRollbackParameters.Kind;

    protected override bool HasTimeout(UpgradeParameters parameters, OperationStep step) =>
        parameters.Timeout is not null && step.Name != UpgradeSettling.Step;

    protected override OperationPlan Plan(UpgradeParameters parameters, PlanInput input)
    {
        ClusterState state = input.State;
        if (CheckTimeout(parameters.Timeout) is { } invalid) return invalid;
        if (parameters is { Reserve: not null, NoReserve: true }) return Invalid("--reserve and --no-reserve exclude each other");
        if (parameters.BinDir is not (null or ['/', ..])) return Invalid("--bin-dir must be an absolute path");
        if (parameters.To is < 13 or > 99) return Invalid($"--to must be a major version of PostgreSQL, such as 18, but is {parameters.To}");
        if (UpgradeRequest.WhyNotNow(state) is { } obstacle) return NotReady($"cannot upgrade: {obstacle}");
        if (state.Upgrade is { IsFinished: false } open)
            return NotReady($"cannot upgrade yet: {open.NextStep}");
        if (state.Leadership is not Led led || state.Members.GetValueOrDefault(led.Lease.Holder) is not { } leader)
            return NotReady("cannot upgrade: the cluster has no primary");
        int from = leader.Report.ServerVersion / 10_000;
        if (UpgradeRequest.WhyNotReady(state, from) is { } unready) return NotReady($"cannot upgrade: {unready}");
        if (parameters.To <= from) return Invalid($"the cluster runs PostgreSQL {from}, so --to must be higher than {from}");

        ImmutableArray<NodeName> candidates = UpgradeRequest.Candidates(state);
        if (parameters.Reserve is { } named && !candidates.Any(node => node.Value == named))
            return Invalid($"'{named}' cannot be the reserve: only a streaming standby that can be promoted qualifies"
                + (candidates.IsEmpty ? "" : $" ({string.Join(", ", candidates.Order())})"));
        if (candidates.IsEmpty && !parameters.NoReserve)
            return NotReady("no standby can be the reserve for a rollback. Add a standby, or take a backup and use --no-reserve");
        parameters = parameters with { From = from, Reserve = parameters.NoReserve ? null : parameters.Reserve ?? candidates[0].Value };
        if (state.Settings is { SynchronousModeStrict: Strictness.On, SynchronousMode: not SynchronousMode.Off }
            && !UpgradeRequest.Standbys(state, parameters).Any(static member => Fitness.WhyUnable(member) is null))
            return NotReady("commits would block after the upgrade, because synchronous_mode_strict is on and no standby other than the reserve can be "
                + "synchronous. Add a standby, or use --no-reserve");

        var first = new OperationStep(Check, Milliseconds(parameters.Timeout ?? StepSeconds))
        { Tasks = [.. state.Members.Keys.Select(static node => new MemberTask(node, TaskKind.PrepareUpgrade))] };
        return new OperationPlan.Ready(first, [.. UpgradeRequest.Describe(state, parameters)])
        {
            Warnings = [.. UpgradeRequest.Warnings(state, parameters)],
            Parameters = JsonSerializer.Serialize(parameters, OperationParameters.Default.UpgradeParameters),
        };
    }

    protected override OperationMove Next(Operation operation, UpgradeParameters parameters, PlanInput input)
    {
        (ClusterState state, OperationStep step) = (input.State, operation.Step);
        if (state.Upgrade?.Id == operation.Id) return AfterCommit(step, parameters, state);
        if (state.Leadership is not Led led || led.Lease.Epoch != operation.Epoch) return new Fail("the leader changed or lost its lease");
        if (UpgradeRequest.WhyNotNow(state) is { } obstacle) return new Fail(obstacle);
        NodeName leader = led.Lease.Holder;
        if (step.Name == Copy) return AfterCopy(operation, parameters, input, led);
        if (step.Tasks.FirstOrDefault(task => task.IsOpen && state.Members.GetValueOrDefault(task.Node)?.Presence != MemberPresence.Alive) is { } lost)
            return new Fail($"the agent of {lost.Node} stopped reporting");
        // The operator gets the findings of all members at once.
        if (step.Tasks.FirstOrDefault(static task => task.IsOpen) is { } open) return MemberProgress.Await(open, state);
        if (step.Tasks.Where(static task => task.State == TaskState.Failed).ToArray() is [_, ..] failed)
            return new Fail(string.Join(". ",
                failed.GroupBy(static task => task.Reason).Select(static same => $"{string.Join(", ", same.Select(static task => task.Node))}: {same.Key}")));

        OperationStep next = step with { Node = leader };
        switch (step.Name)
        {
            case Check when onlyChecks:
                return new Succeed($"every member can be upgraded to PostgreSQL {parameters.To}");
            case Check:
                Lsn written = state.Members[leader].Report.WriteLsn;
                return new Advance(next with
                {
                    Name = CatchUp,
                    Tasks = OfStandbys(step.Tasks.Select(static task => task.Node), leader, TaskKind.Verify, written)
                });
            case CatchUp:
                if (state.Members.Keys.Any(node => node != leader && step.TaskOf(node) is null))
                    return new Fail("a member joined the cluster after the checks");
                return UpgradeRequest.WhyNotReady(state, parameters.From) is { } unready
                    ? new Fail(unready)
                    : new Advance(next with { Name = Stop, Tasks = [new(leader, TaskKind.StopPrimary)] });
            case Stop:
                return new Advance(next with { Name = Convert, Tasks = [new(leader, TaskKind.RunUpgrade) { Position = step.Tasks[0].Result.Position }] });
            default:
                ImmutableArray<MemberTask> fetches = OfStandbys(state.Members.Keys, leader, TaskKind.FetchManifest, step.Tasks[0].Position);
                return new Advance(new(Copy, step.TimeoutMs) { Tasks = [step.Tasks[0], .. fetches] });
        }
    }

    public override OperationUndo Undo(Operation operation, ClusterState state) => new(state.Upgrade is { } upgrade && upgrade.Id == operation.Id
        ? $"The upgrade is committed, so the members continue to move to PostgreSQL {upgrade.To}. "
            + "Check 'patroni-raft list', and run 'vacuumdb --all --analyze-in-stages' if the statistics are missing."
        : state.HoldsPrimary ? "The upgrade was rolled back: the cluster continues on the old version, and no data was lost." : "Nothing was changed.");

    private static ImmutableArray<MemberTask> OfStandbys(IEnumerable<NodeName> members, NodeName leader, TaskKind kind, Lsn position) =>
        [.. members.Where(node => node != leader).Select(node => new MemberTask(node, kind) { Position = position })];

    private static OperationMove AfterCopy(Operation operation, UpgradeParameters parameters, PlanInput input, Led led)
    {
        var copies = new ManifestCopies(operation, parameters, input);
        if (copies.Next(led.Lease.Holder) is { } move) return move;

        (ClusterState state, MemberTask converted) = (input.State, operation.Step.Tasks[0]);
        (string patch, string undo, _) = RemovedParameters.Translate(state.Settings.Document, parameters.To);
        var upgrade = new MajorUpgrade(operation.Id, parameters.From, parameters.To, state.SystemIdentifier, converted.Result.SystemIdentifier,
            new(led.Promotion.Timeline, converted.Position), converted.Result.Position,
            [.. copies.Proven.Select(static task => new SyncMember(task.Node, task.Result.Incarnation))],
            parameters.Reserve is { } name ? new NodeName(name) : null, parameters.BinDir, undo);
        return new Advance(new(Start, Milliseconds(parameters.Timeout ?? StepSeconds)) { Node = led.Lease.Holder },
            new CommitUpgrade(led.Lease.Epoch, upgrade, patch));
    }

    private static OperationMove AfterCommit(OperationStep step, UpgradeParameters parameters, ClusterState state) =>
        UpgradeSettling.Next(step, state, analyzes: true) ?? new Succeed($"the cluster runs PostgreSQL {parameters.To}. When you are satisfied, run "
            + $"'patroni-raft upgrade finish'{(parameters.Reserve is null ? "" : ". Until then, 'patroni-raft upgrade rollback' returns to the old version")}");
}
