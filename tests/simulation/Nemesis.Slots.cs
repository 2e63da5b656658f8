using Patroni.Raft.StateMachine.Commands;

namespace Patroni.Raft.Simulation;

/// <summary>
/// The acts of <see cref="Plot.Slots"/>: whoever has a slot is away for longer than WAL is kept, or for ever, while one primary follows the other.
/// </summary>
internal sealed partial class Nemesis
{
    private void DisturbSlots()
    {
        SimNode[] replicas = [.. world.Nodes.Where(node => node.HasPostgres && node != Primary)];
        if (Primary is not { } primary || replicas.Length == 0) return;
        SimNode one = world.Rng.Pick(replicas);
        switch (world.Rng.Between(0, 8))
        {
            case 0 or 1: HandOver(); break;
            case 2: Crash(primary); break;
            case 3 or 4: Crash(one, world.Rng.Between(2000, 25_000)); break;
            case 5:
                Crash(one, world.Rng.Between(5000, 25_000));
                Say($"an operator removes {one.Name}");
                primary.Post(new RemovePeer(one.Name));
                break;
            case 6:
                Say("the reader of WAL rests");
                world.Receiver.Rest(world.Rng.Between(1000, 15_000));
                break;
            case 7: SlowStandby(one); break;
            default:
                SimNode where = world.Rng.Chance(0.5) ? primary : one;
                string name = world.Rng.Pick(SlotOracle.Peoples);
                Say($"people make the slot {name} on {where.Name}");
                where.Pg.Slots.Make(name);
                break;
        }
    }
}
