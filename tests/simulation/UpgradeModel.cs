using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// A node's files in a major upgrade, and the jobs that change them. The new version's WAL continues the old one's on timeline 1, so
/// that the oracles see whether it contains every acknowledged commit.
/// </summary>
internal sealed class UpgradeModel(World world, SimNode node)
{
    private static readonly UnusableData Disabled = new("pg_upgrade has renamed pg_control");
    private (Wal Wal, ulong System)? staged;
    private Action? afterSwitch;

    public UpgradeObservation Seen { get; private set; } = world.Options.Plot == Plot.Upgrades ? new() { Major = 15 } : UpgradeObservation.None;

    /// <summary>Whether the agent must make its core again.</summary>
    public bool HasSwitched { get; set; }

    private PgModel Pg => node.Pg;

    /// <summary>The agent starts.</summary>
    public void Forget() => (Seen, HasSwitched) = (Seen with { Running = null, Outcomes = Seen.Outcomes.Clear() }, false);

    public void Keep(UpgradeOrder? order)
    {
        Seen = Seen with { Running = order };
        if (order is null) return;
        (int life, ClusterState state) = (node.Life, node.State);
        if (order.Job == UpgradeJob.Prepare) Seen = Seen with { Id = order.Id, Stage = UpgradeStage.Prepared };
        world.After(world.Rng.Between(20, 600), () => node.WhenAwake(() =>
        {
            if (node.Life != life || !ReferenceEquals(Seen.Running, order)) return;
            string? failure = Complete(order, state);
            Seen = Seen with { Running = null, Outcomes = Seen.Outcomes.SetItem(order, new(failure is null, failure ?? "", node.LocalMs)) };
            node.Wake();
        }));
    }

    /// <summary>The steps of a job that needs PostgreSQL stopped.</summary>
    public IEnumerable<int> Steps(UpgradeOrder order, Action<string> fail)
    {
        ClusterState state = node.State;
        if (Pg.HasProcesses) fail("PostgreSQL is still running");
        else if (order.Job == UpgradeJob.Convert) return Convert(state, fail);
        else if (order.Job == UpgradeJob.Switch) return Switch(state);
        else Discard(state);
        return [world.Rng.Between(5, 100)];
    }

    private string? Complete(UpgradeOrder order, ClusterState state)
    {
        switch (order.Job)
        {
            case UpgradeJob.Prepare or UpgradeJob.Hook or UpgradeJob.Analyze when Pg.State is not (Processes.Primary or Processes.Standby):
                return "PostgreSQL does not answer";
            case UpgradeJob.Fetch:
                SimNode primary = world.NodeOf(state.Operation!.Step.Tasks[0].Node)!;
                if (!primary.AgentUp || !world.CanReach(node, primary) || primary.Upgrade.Seen.Stage != UpgradeStage.Converted)
                    return "the primary does not answer";
                (staged, Seen) = (primary.Upgrade.staged, Seen with { Stage = UpgradeStage.Fetched });
                break;
            case UpgradeJob.Discard:
                Discard(state);
                break;
            case UpgradeJob.Confirm when !Pg.HasData || Pg.SystemIdentifier != state.Upgrade!.OldSystem:
                return "it no longer has the data of the old version";
            case UpgradeJob.Hook:
                Seen = Seen with { AwaitsHook = false };
                break;
            case UpgradeJob.RemoveOld when world.Log.State.Upgrade is not { IsFinished: true }:
                throw new InvariantViolation("up", $"{node.Name} deletes the other version's data before the finish");
            case UpgradeJob.RemoveOld:
                Seen = Seen with { HasOldData = false };
                break;
        }
        return null;
    }

    private IEnumerable<int> Convert(ClusterState state, Action<string> fail)
    {
        Seen = Seen with { Stage = UpgradeStage.Converting };
        if (Pg.Control != ControlState.ShutDown || Wal.LsnOf(Pg.CheckpointAt) != state.Operation!.Step.Tasks[0].Position) fail("PostgreSQL has run since");
        yield return world.Rng.Between(50, 500);
        // pg_upgrade starts and stops the old server, whose WAL no standby gets.
        Pg.Checkpoint();
        yield return world.Rng.Between(200, 6000);
        Pg.Special = Disabled;
        yield return world.Rng.Between(20, 300);
        if (world.Rng.Chance(0.1))
        {
            world.Operations.IsUndisturbed = false;
            fail("pg_upgrade was killed");
            yield break;
        }
        Branch first = world.NewBranch(new(1), node.Name, Pg.Wal.Branch, Pg.Wal.Length);
        (first.End, first.History) = (first.End + 2, []);
        staged = (new(first, first.End), world.Rng.Next() | 1);
        Seen = Seen with { Stage = UpgradeStage.Converted, Converted = new(Wal.LsnOf(first.End - 1), staged.Value.System, default) };
    }

    private void Discard(ClusterState state)
    {
        if (world.Log.State.Upgrade is { IsRolledBack: false } upgrade && upgrade.Id == Seen.Id)
            throw new InvariantViolation("up", $"{node.Name} discards the files of the committed upgrade");
        if (Pg.Special == Disabled) Pg.Special = null;
        HasSwitched = state.Upgrade?.Id == Seen.Id;
        (staged, Seen) = (null, Seen with { Stage = UpgradeStage.None, AwaitsHook = Seen.AwaitsHook || HasSwitched });
    }

    private IEnumerable<int> Switch(ClusterState state)
    {
        MajorUpgrade upgrade = state.Upgrade!;
        // A standby writes all catalogs.
        yield return world.Rng.Between(20, Seen.Stage == UpgradeStage.Fetched ? 6000 : 600);
        if (Seen.Stage != UpgradeStage.Switching)
        {
            if (world.Log.State.Upgrade!.KeptReserve == node.Name) throw new InvariantViolation("up", $"the reserve {node.Name} changes its version");
            bool isProven = Seen.Stage == UpgradeStage.Fetched && upgrade.Proven.Contains(new(node.Name, Pg.Incarnation))
                && Pg is { HasData: true, Control: ControlState.ShutDownInRecovery } && Wal.LsnOf(Pg.Replayed - 1) == upgrade.Shutdown.Lsn;
            bool isLinked = !upgrade.IsRolledBack && Seen.Id == upgrade.Id && (Seen.Stage == UpgradeStage.Converted || isProven);
            (Wal Wal, ulong System)? result = isLinked ? staged : null;
            if (isLinked && state.Sync.Leader == node.Name) Pg.Sync.Write(state.Sync.CoveringNames());
            afterSwitch = () =>
            {
                if (result is { } made) Pg.TakeUpgraded(made.Wal, made.System);
                else Pg.Special = new NoData();
                (staged, Seen) = (null, Seen with { Major = upgrade.Major, Stage = UpgradeStage.None, AwaitsHook = true, HasOldData = true });
            };
            Seen = Seen with { Id = upgrade.Id, Stage = UpgradeStage.Switching };
        }
        Pg.Special = new NoData();
        yield return world.Rng.Between(5, 200);
        afterSwitch!();
        HasSwitched = true;
    }

    /// <summary>(up): only the version in effect takes writes, and never on files that pg_upgrade has linked.</summary>
    public void CheckWritable()
    {
        ClusterState state = world.Log.State;
        if (world.Options.Plot != Plot.Upgrades || Pg.IsLeftAlone || state.SystemIdentifier == 0) return;
        if (Pg.SystemIdentifier != state.SystemIdentifier || Seen.Stage >= UpgradeStage.Converting)
            throw new InvariantViolation("up", $"{node.Name} becomes writable on PostgreSQL {Seen.Major} in the stage {Seen.Stage}");
    }
}
