using System.Globalization;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using static Patroni.Raft.StateMachine.Operations.OperationMove;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>The parameters of the rollback of a major upgrade.</summary>
/// <param name="Timeout">How long the stop of the primary and the promotion of the reserve may each take, in seconds; null for 300 s without progress.</param>
public sealed record UpgradeRollbackParameters(double? Timeout = null)
{
    /// <summary>The kind of the operation.</summary>
    public const string Kind = "upgrade-rollback";

    /// <summary>The step in which no member stands for election.</summary>
    internal const string StopStep = "stop-primary";
}

/// <summary>Returns to the old major version. The primary releases its lease as usual, and the reserve then wins an election.</summary>
internal sealed class UpgradeRollbackPlanner() : OperationPlanner<UpgradeRollbackParameters>(OperationParameters.Default.UpgradeRollbackParameters)
{
    private const string Check = "check-reserve", Promote = "promote-reserve";

    /// <summary>How long the reserve may take to confirm. An agent that has just stopped still counts as alive for <c>ttl</c>.</summary>
    private const long ConfirmMs = 5_000;

    public override string Kind => UpgradeRollbackParameters.Kind;

    /// <summary>Without room for the clones, the rollback can only end after the new version's data has been removed.</summary>
    public override bool YieldsTo(string kind, Operation operation) => operation.Step.Name == UpgradeSettling.Step && kind == UpgradeFinishParameters.Kind;

    protected override bool HasTimeout(UpgradeRollbackParameters parameters, OperationStep step) =>
        parameters.Timeout is not null && step.Name != UpgradeSettling.Step;

    protected override OperationPlan Plan(UpgradeRollbackParameters parameters, PlanInput input)
    {
        ClusterState state = input.State;
        if (CheckTimeout(parameters.Timeout) is { } invalid) return invalid;
        if (state.Operation is { Kind: UpgradeParameters.Kind } running && state.Upgrade?.Id != running.Id)
            return new OperationPlan.Refused(OutcomeCode.IllegalTransition,
                "the upgrade is not committed yet. 'patroni-raft operation cancel' rolls it back without any loss");
        if (state.Upgrade is not { IsRolledBack: false } upgrade)
            return NotReady(state.Upgrade is null ? "the cluster has no upgrade to roll back" : "the last upgrade is already rolled back");
        if (upgrade.KeptReserve is not { } reserve)
            return NotReady($"the upgrade to PostgreSQL {upgrade.To} {(upgrade.IsFinished ? "is finished" : "has no reserve standby")}, so only a backup leads back");
        if (WhyNotNow(state, upgrade, reserve) is { } obstacle) return NotReady($"cannot roll back: {obstacle}");

        long written = Lsn.Lag(upgrade.NewCheckpoint, state.Members.Values.Where(member => member.Report.SystemIdentifier == upgrade.NewSystem)
            .Select(static member => Lsn.Max(member.Report.WriteLsn, member.Report.ReachedLsn)).DefaultIfEmpty().Max());
        string lost = string.Create(CultureInfo.InvariantCulture,
            $"the rollback loses every write since the upgrade at {TimeText.Utc(upgrade.UnixMs)}. The cluster has written {written / 1048576d:0.#} MB of WAL since then")
            + ". Unlogged tables become empty, and the tables of subscriptions must be copied again";
        bool blocks = state.Settings is { SynchronousModeStrict: Strictness.On, SynchronousMode: not SynchronousMode.Off };
        return new OperationPlan.Ready(ConfirmStep(Check, reserve),
        [
            $"Stop PostgreSQL {upgrade.To} on every member, and keep its data in DATA_DIR.old-{upgrade.To} until 'upgrade finish'",
            $"Promote {reserve} on PostgreSQL {upgrade.From}",
            $"Clone the other members from {reserve}. No failover is possible until the first clone is complete",
        ])
        { Warnings = blocks ? [lost, "commits block until the first clone is complete, because synchronous_mode_strict is on"] : [lost] };
    }

    protected override OperationMove Next(Operation operation, UpgradeRollbackParameters parameters, PlanInput input)
    {
        (ClusterState state, OperationStep step) = (input.State, operation.Step);
        if (state.Upgrade is not { Reserve: { } reserve } upgrade) return new Fail("the cluster has no upgrade to roll back");
        if (upgrade.IsRolledBack)
        {
            return UpgradeSettling.Next(step, state, analyzes: false)
                ?? new Succeed($"the cluster runs PostgreSQL {upgrade.From}. 'patroni-raft upgrade finish' deletes the data of PostgreSQL {upgrade.To}");
        }
        if (WhyNotNow(state, upgrade, reserve) is { } obstacle) return new Fail(obstacle);
        // The reserve confirms before the primary stops, and again before the commit, after which no other member can lead.
        bool confirms = step.TaskOf(reserve) is not null;
        if (confirms && MemberProgress.AwaitTasks(step, state) is { } unconfirmed) return unconfirmed;
        long timeoutMs = Milliseconds(parameters.Timeout);
        if (state.Leader is { } leader)
        {
            return step.TaskOf(leader) is null
                ? new Advance(new(UpgradeRollbackParameters.StopStep, timeoutMs) { Node = leader, Tasks = [new(leader, TaskKind.StepDown)] })
                : MemberProgress.AwaitTasks(step, state) ?? new Wait("the lease to end");
        }
        return confirms
            ? new Advance(new(Promote, timeoutMs) { Node = reserve }, new RollBackUpgrade(upgrade.Id))
            : new Advance(ConfirmStep(UpgradeRollbackParameters.StopStep, reserve));
    }

    public override OperationUndo Undo(Operation operation, ClusterState state) => new(state.Upgrade is { IsRolledBack: true } upgrade
        ? $"The rollback is committed, so the members continue to move to PostgreSQL {upgrade.From}. Check 'patroni-raft list'."
        : "The cluster stays on the new version.");

    private static OperationStep ConfirmStep(string name, NodeName reserve) =>
        new(name, ConfirmMs) { Node = reserve, Tasks = [new(reserve, TaskKind.ConfirmReserve)] };

    private static string? WhyNotNow(ClusterState state, MajorUpgrade upgrade, NodeName reserve) =>
        state.Members.GetValueOrDefault(reserve) is not { Presence: MemberPresence.Alive, Report: var report }
            ? $"the agent of the reserve {reserve} is not reporting"
        : report.SystemIdentifier != upgrade.OldSystem || !upgrade.Proven.Contains(new(reserve, report.Incarnation))
            ? $"the reserve {reserve} no longer has the data of PostgreSQL {upgrade.From}"
        : Fitness.IsFenced(state, reserve) ? $"the reserve {reserve} is fenced; run 'patroni-raft unfence {reserve}'"
        : Fitness.WhyDeclines(report) is { } unfit ? $"the reserve {reserve} cannot be promoted: {unfit}"
        : UpgradeRequest.WhyNotNow(state);
}
