using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>Has the data directory marked as the cluster's, or the mark taken away, beside everything else.</summary>
internal sealed class MarkKeeper(World world, SimNode node)
{
    private bool isUnderWay;

    /// <summary>The agent starts.</summary>
    public void Forget() => isUnderWay = false;

    public void Keep(ManagedMark wanted)
    {
        PgModel pg = node.Pg;
        if (isUnderWay || wanted == ManagedMark.Keep || pg.IsManaged == (wanted == ManagedMark.Write)) return;
        isUnderWay = true;
        (int life, Incarnation data) = (node.Life, pg.Incarnation);
        world.After(world.Rng.Between(1, 40), () => node.WhenAwake(() =>
        {
            if (!node.AgentUp || node.Life != life) return;
            isUnderWay = false;
            if (pg.HasData && pg.Incarnation == data) pg.IsManaged = wanted == ManagedMark.Write;
            node.Wake();
        }));
    }
}
