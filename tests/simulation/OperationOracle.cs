using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>(op): an operation ends with a reason, and its success is true. Without a fault it succeeds, and stops one server at a time.</summary>
internal sealed class OperationOracle(World world)
{
    private Dictionary<SimNode, (int Life, Incarnation Data)> before = [];

    /// <summary>The configured value of <see cref="LimitModel"/>.</summary>
    public int Limit { get; set; } = 100;

    /// <summary>Whether the operation began on a healthy cluster, and has met no fault since.</summary>
    public bool IsUndisturbed { get; set; }

    /// <summary>The losses that operations met, as "kind step victim".</summary>
    public HashSet<string> Losses { get; } = [];

    public void Begins()
    {
        before = world.Nodes.Where(static node => node.HasPostgres).ToDictionary(node => node, node => (node.Pg.Life, node.Pg.Incarnation));
        // A rolling restart refuses to stop the only standby in strict mode.
        IsUndisturbed = world.Oracle.IsWhole() && !world.Nodes.Exists(static node => node.IsFrozen) && !(world.Options.IsStrict && before.Count == 2);
    }

    public void Runs(Operation operation)
    {
        if (IsUndisturbed) CheckUpgradedSet(operation);
        if (!IsUndisturbed || operation.Kind != RollingRestartParameters.Kind) return;
        SimNode[] down = [.. before.Keys.Where(static node => node.Pg.State is not (Processes.Primary or Processes.Standby))];
        if (down.Length > 1) throw new InvariantViolation("op", $"{down[0].Name} and {down[1].Name} are down at once in step {operation.Step.Name}");
        SyncState set = world.Log.State.Sync;
        if (down is [{ Pg.StandbySignal: true } replica] && operation.Step.Name == "restart" && before.Count > 2 && set.Contains(replica.Name, replica.Pg.Incarnation))
            throw new InvariantViolation("op", $"{replica.Name} restarts while it is in the synchronous set");
    }

    /// <summary>The new version commits alone only if its standbys take longer than a restart may.</summary>
    private void CheckUpgradedSet(Operation operation)
    {
        ClusterState state = world.Log.State;
        if (state is not { Upgrade: { } upgrade, Sync: { Leader: { } leader, Standbys.IsEmpty: true } } || upgrade.Id != operation.Id) return;
        if (world.NodeOf(leader)!.WallClock - upgrade.UnixMs < OnlyStandby.ReturnMs && upgrade.Proven.FirstOrDefault(member =>
            member.Node != upgrade.Reserve && !state.Members[member.Node].Report.Tags.NoSync) is { } standby)
            throw new InvariantViolation("op", $"{leader} commits alone while {standby.Node} upgrades its files");
    }

    /// <summary>A member begins an action for a task.</summary>
    public void Obeys(SimNode node)
    {
        ClusterState state = world.Log.State;
        if (state is { Operation: null, Operations: [.., var last] } && node.WallClock - last.ChangedUnixMs > 3_000)
            throw new InvariantViolation("op", $"{node.Name} acts for operation {last.Id}, which ended more than 3 s ago");
    }

    public void Ended(Operation operation)
    {
        void Violated(string what) => throw new InvariantViolation("op", $"{operation.Kind} {operation.Status} ({operation.Reason}), but {what}");

        if (operation.Reason.Length == 0) Violated("has no reason");
        if (IsUndisturbed && world.Log.State.Upgrade is { } upgrade && upgrade.Id == operation.Id
            && upgrade.Proven.FirstOrDefault(member => world.NodeOf(member.Node)!.Pg.Incarnation != member.Incarnation) is { } cloned)
            Violated($"{cloned.Node} was cloned");
        if (operation.Status != OperationStatus.Succeeded)
        {
            if (IsUndisturbed) Violated("met no fault");
            return;
        }
        foreach ((SimNode node, (int life, Incarnation data)) in before)
        {
            if (operation.Step.TaskOf(node.Name) is { Reclones: true } && node.Pg.Incarnation == data) Violated($"{node.Name} has its old data");
            if (operation.Kind != RollingRestartParameters.Kind) continue;
            if (node.Pg.Limit.Pending(node.Pg).Items is [var pending]) Violated($"{node.Name} has {pending} pending");
            if (!operation.Parameters.Contains("\"pending\":true", StringComparison.Ordinal) && node.Pg.Life == life) Violated($"{node.Name} never restarted");
        }
    }
}
