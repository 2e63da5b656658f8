using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <content>The plot <see cref="Plot.BestCopy"/>.</content>
internal sealed partial class Nemesis
{
    private (VacancyId Id, long SinceMs) vacant;

    private void EndangerData()
    {
        if (world.Log.State.Leadership is not Led led) return;
        SimNode primary = world.NodeOf(led.Lease.Holder)!;
        switch (world.Rng.Between(0, 9))
        {
            case < 4: TakeSnapshot(AnyData()); break;
            case < 6: PromoteByHand(AnyData(), primary); break;
            case 6: WriteLargeRecord(primary); break;
            case 7: FailingActions(); break;
            default: LeaveBehind(primary); break;
        }
    }

    private void TakeSnapshot(SimNode node)
    {
        if (!node.Pg.HasData) return;
        Action revert = node.Pg.Snapshot(out WalPosition end);
        world.After(world.Rng.Between(1500, 15_000), () =>
        {
            ClusterState state = world.Log.State;
            // A snapshot that is newer than the member's last report in the log is a documented limit.
            if (over || !node.HostUp || state.Leadership is not Led || state.Members.GetValueOrDefault(node.Name)?.HighWater?.IsMissedBy(end) != true) return;
            // Without any copy of the last promotion the cluster has to be adopted anew, which the simulation leaves out. The timeline number alone does
            // not prove a copy: an unrecorded promotion may have had the same.
            bool HasPromotion(SimNode other) => other != node && other is { HasPostgres: true, Pg: { HasData: true, IsPromotedByHand: false } }
                && other.Pg.Wal.Timeline == state.LatestPromotion!.Timeline && other.Pg.FollowMark?.IsFor(state.LatestPromotion) == true;
            if (end.Timeline < state.LatestPromotion!.Timeline && !world.Nodes.Exists(HasPromotion)) return;
            Say($"{node.Name} comes back from a snapshot that ends at {end}");
            Crash(node, world.Rng.Between(100, 4000));
            revert();
            world.Data.IsDisturbed = true;
            if (state.Leader is { } leader && world.Rng.Chance(0.5)) Crash(world.NodeOf(leader)!, world.Rng.Between(3000, 20_000));
        });
    }

    private void PromoteByHand(SimNode node, SimNode primary)
    {
        if (node.Pg is not { State: Processes.Standby, IsStreaming: true } || world.Log.State.Settings.Pause) return;
        Say($"an operator promotes {node.Name} by hand");
        if (world.Rng.Chance(0.3))
        {
            node.KillAgent();
            world.After(world.Rng.Between(1000, 12_000), node.StartAgent);
        }
        node.Pg.PromoteByHand();
        world.Data.IsDisturbed = true;
        if (world.Rng.Chance(0.7)) world.After(world.Rng.Between(0, 4000), () => Leave(primary));
    }

    private void Leave(SimNode primary)
    {
        if (over) return;
        if (world.Rng.Chance(0.5)) EndAgent(primary);
        else Crash(primary);
    }

    /// <summary>The standbys have received a part of the record when the connection breaks.</summary>
    private void WriteLargeRecord(SimNode primary)
    {
        if (primary.Pg is not { State: Processes.Primary, IsHung: false }) return;
        Say($"{primary.Name} writes a very large record");
        primary.Pg.AppendLargeRecord(world.Rng.Between(1024, 2048));
        world.After(world.Rng.Between(300, 900), () =>
        {
            if (over) return;
            if (world.Rng.Chance(0.5)) (world.Rng.Chance(0.5) ? Everything : new Action(() => Leave(primary)))();
            else
            {
                Say($"the PostgreSQL port of {primary.Name} refuses connections");
                primary.Pg.RefusesUntil = quietUntil = world.Now + 80_000;
            }
        });
    }

    /// <summary>The primary and a standby go on together while another member is elected, so that both diverge.</summary>
    private void LeaveBehind(SimNode primary)
    {
        SimNode standby = AnyData();
        Say($"{primary.Name} and {standby.Name} are cut off together");
        primary.Group = standby.Group = 1;
        world.After(world.Rng.Between(6000, 14_000), () => primary.Group = standby.Group = 0);
    }

    /// <summary>Operators run the commands that the status messages name.</summary>
    private void ResolveKeptData()
    {
        ClusterState state = world.Log.State;
        if (state.Vacancy?.Id != vacant.Id) vacant = (state.Vacancy?.Id ?? default, world.Now);
        if (state.Restored is not null || (world.Data.IsDisturbed && state.Vacancy is not null && world.Now - vacant.SinceMs > 30_000)) TakeNextStep();
        foreach (SimNode node in world.Nodes)
        {
            if (node.HasRoom || node.LastDecision?.Rule != NodeRule.All["rejoin.no-source"] || node.Request != NodeRequest.None) continue;
            Say($"an operator reinitializes {node.Name}");
            node.Request = NodeRequest.Reinitialize;
            node.Wake();
        }
        world.After(5000, ResolveKeptData);
    }
}
