using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <summary>The acts of <see cref="Plot.LostWal"/>. Each begins on a healthy cluster.</summary>
internal sealed partial class Nemesis
{
    private void DamagePrimaryWal()
    {
        if (Primary is not { } primary || !world.Oracle.IsWhole() || world.Log.State.Sync.Standbys.IsEmpty)
        {
            RecloneStuckMembers();
            world.After(2000, Next);
            return;
        }
        bool isNoticed = world.Rng.Chance(0.7);
        Say($"the WAL files of {primary.Name} are deleted{(isNoticed ? "" : ", and its agent does not notice")}");
        primary.Pg.DeleteWal(isNoticed ? world.Now + world.Rng.Between(100, 1500) : null);
        int lastsMs = world.Rng.Between(8000, 20_000);
        if (isNoticed) Panic(primary, lastsMs);
        else world.After(lastsMs, primary.Pg.LeaveDamagedWal);
        if (world.Rng.Chance(0.3)) Then(world.Rng.Between(0, lastsMs), () => Crash(primary, 20_000));
        world.After(lastsMs + 15_000, Next);
    }

    /// <summary>The checkpoint takes long, and an operator tries to help.</summary>
    private void Panic(SimNode primary, int forMs)
    {
        primary.Pg.CheckpointsFailUntil = world.Rng.Chance(0.7) ? world.Now + forMs : 0;
        // Only the primary's report keeps a restarted standby away, so these acts wait for that report.
        Then(world.Rng.Between(3000, 6000), () =>
        {
            SimNode[] standbys = [.. world.Nodes.Where(node => node.HasPostgres && node != primary)];
            switch (world.Rng.Between(0, 3))
            {
                case 0: Ask([primary], NodeRequest.Restart); break;
                case 1: Ask(standbys, NodeRequest.Restart); break;
                case 2: foreach (SimNode standby in standbys) standby.Pg.Kill(); break;
                default: primary.Post(new RequestHandover(HandoverKind.Switchover, primary.Name, null, null, null)); break;
            }
        });
    }

    private void Ask(IEnumerable<SimNode> nodes, NodeRequest request)
    {
        foreach (SimNode node in nodes.Where(static node => node.AgentUp && node.Request == NodeRequest.None))
        {
            Say($"an operator asks {node.Name} for {request}");
            node.Request = request;
            node.Wake();
        }
    }

    /// <summary>The operator follows the advice of the members that cannot get their WAL, or do not start.</summary>
    private void RecloneStuckMembers()
    {
        if (world.Log.State.Leadership is not Led) return;
        Ask(world.Nodes.Where(static node => node.HasPostgres && node.LastDecision?.Rule.Id
            is "follow.wal-removed" or "follow.start-failed" or "rejoin.rewind-failed" or "rejoin.diverged"), NodeRequest.Reinitialize);
    }

    private void ResolveLostWal()
    {
        RecloneStuckMembers();
        world.After(2000, ResolveLostWal);
    }
}
