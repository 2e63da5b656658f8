using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Slots;

namespace Patroni.Raft.Simulation;

/// <summary>Carries out what <see cref="SlotPlan"/> says: beside everything else, and not at all when the agent dies before.</summary>
internal sealed class SlotMaintenance(World world, SimNode node)
{
    private const long WorkMs = 40;
    private int workOf;

    public void Keep(ImmutableArray<SlotDuty> plan)
    {
        ImmutableArray<SlotDuty> work = plan.RemoveAll(static duty => duty.Step == SlotStep.Keep);
        world.Receiver.CheckReady(node, plan);
        if (workOf == node.Life || work.IsEmpty) return;
        (int life, int server) = (node.Life, node.Pg.Life);
        workOf = life;
        world.After(WorkMs, () =>
        {
            if (workOf == life) workOf = 0;
            if (node.AgentUp && !node.IsFrozen && node.Life == life && node.Pg.Life == server) node.Pg.Slots.CarryOut(work);
        });
    }
}
