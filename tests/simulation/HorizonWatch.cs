using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Asks the primary what it keeps of its system catalogs, as long as there are copies of logical slots of which it is not known that they can be read.
/// </summary>
internal sealed class HorizonWatch(World world, SimNode node)
{
    private bool isAsking;
    private long dueMs;

    /// <summary>The last answer; null when there is none.</summary>
    public CatalogHorizons? Latest { get; private set; }

    /// <summary>The agent starts.</summary>
    public void Forget() => (isAsking, dueMs, Latest) = (false, 0, null);

    public void Ask(AskForHorizons order)
    {
        if (isAsking || node.LocalMs < dueMs) return;
        isAsking = true;
        dueMs = node.LocalMs + node.State.Settings.LoopWaitMs;
        int life = node.Life;
        long askedMs = node.LocalMs;
        world.After(world.Rng.Between(1, 50), () =>
        {
            SimNode primary = world.NodeOf(order.Path[^1])!;
            CatalogHorizons? told = world.CanReach(node, primary) && primary.Pg is { State: Processes.Primary, IsHung: false } pg
                ? pg.Slots.HorizonsFor(node, order.Epoch, askedMs)
                : null;
            world.After(world.Rng.Between(1, 50), () => node.WhenAwake(() =>
            {
                if (node.Life != life) return;
                isAsking = false;
                if (told is null) return;
                Latest = told;
                node.Wake();
            }));
        });
    }
}
