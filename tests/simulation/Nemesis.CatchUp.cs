using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>The act of <see cref="Plot.CatchUp"/>.</summary>
internal sealed partial class Nemesis
{
    /// <summary>A rewind takes as long as the database is large, so commits must resume without one.</summary>
    private void LosePrimaryAheadOfSynchronousStandby()
    {
        if (Primary is not { } primary || !world.Oracle.IsWhole() || world.Log.State.Sync.Standbys is not [var member])
        {
            world.After(500, Next);
            return;
        }
        SimNode ahead = world.Nodes.Single(node => node != primary && node.Name != member.Node);
        Incarnation data = ahead.Pg.Incarnation;
        for (int i = world.Rng.Between(1, 50); i > 0; i--) primary.Pg.Append(null);
        world.Stream(ahead, primary, long.MaxValue / 4);
        Say($"{primary.Name} is lost until further notice, and only {ahead.Name} has its last WAL");
        primary.CrashHost();
        world.After(ServedWithinMs, () =>
        {
            if (over) return;
            if (!world.Nodes.Exists(ServesNewClient))
                throw new InvariantViolation("live", $"no new client can commit {ServedWithinMs} ms after the loss of {primary.Name}");
            if (ahead.Pg.Incarnation != data)
                throw new InvariantViolation("live", $"commits had to wait for a rewind or re-clone of {ahead.Name}");
        });
    }
}
