using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Simulation;

/// <summary>Asks PostgreSQL for the checkpoint after a promotion, beside everything else and once at a time. It is written although the agent dies.</summary>
internal sealed class CheckpointKeeper(World world, SimNode node)
{
    private bool isUnderWay;

    public void Ask()
    {
        if (isUnderWay) return;
        isUnderWay = true;
        int life = node.Pg.Life;
        world.After(world.Nemesis.CheckpointMs(), () =>
        {
            isUnderWay = false;
            if (node.Pg.Life == life && node.Pg.State == Processes.Primary && !node.Pg.IsHung) node.Pg.Checkpoint();
            node.Wake();
        });
    }

    /// <summary>The checkpoint before a planned stop. An agent that is started again knows of none.</summary>
    public StopPreparation? Preparation { get; set; }

    public void Prepare(PrepareStop order)
    {
        StopPreparation begun = Preparation = new(node.LocalMs);
        int life = node.Pg.Life;
        world.After(world.Rng.Between(20, 300) + world.Archive.Tools.CheckpointMs, () => Finish(0));

        void Finish(int stoodMs) => node.WhenAwake(() =>
        {
            if (!ReferenceEquals(Preparation, begun)) return;
            bool runs = node.Pg.Life == life && node.Pg.State == Processes.Primary, hangs = runs && node.Pg.IsHung;
            if (hangs && stoodMs < order.StandstillMs)
            {
                world.After(500, () => Finish(stoodMs + 500));
                return;
            }
            if (runs && !hangs && world.Now >= node.Pg.CheckpointsFailUntil)
            {
                if (node.Pg.Damage?.NoticedAt is not null) node.Pg.LeaveDamagedWal();
                node.Pg.Checkpoint();
            }
            Preparation = begun with { EndedMs = node.LocalMs, StoodStill = hangs };
            node.Wake();
        });
    }
}
