using Patroni.Raft.StateMachine.Memory;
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

    public void Ask(NodeView view)
    {
        if (view.Memory.Slots.Copies.Unproven.IsEmpty || isAsking || view.NowMs < dueMs || view.State.Lease is not { } lease || lease.Holder == node.Name)
            return;
        isAsking = true;
        dueMs = view.NowMs + view.State.Settings.LoopWaitMs;
        int life = node.Life;
        long askedMs = node.LocalMs;
        world.After(world.Rng.Between(1, 50), () =>
        {
            SimNode primary = world.NodeOf(lease.Holder)!;
            CatalogHorizons? told = world.CanReach(node, primary) && primary.Pg is { State: Processes.Primary, IsHung: false } pg
                ? pg.Slots.HorizonsFor(node, lease.Epoch, askedMs)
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
