using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Simulation;

/// <summary>
/// The acts of <see cref="Plot.Ailments"/>: a node goes on, and something that it needs to lead does not: a disk, its guard, its watchdog, or the word of those
/// who look after it.
/// </summary>
internal sealed partial class Nemesis
{
    /// <summary>
    /// Half of the longest ttl, a turn, and a stop that ends in a kill, and then some: who has had no guard for so long has nothing left that is writable.
    /// </summary>
    private const int UnguardedMs = 16_000;

    private static readonly DiskState[] Troubles = [DiskState.Full, DiskState.Failing, DiskState.Hung];

    private void Ail()
    {
        SimNode node = AnyData();
        switch (world.Rng.Between(0, 9))
        {
            case 0 or 1: TroubleDisk(node, node.DataDisk, "data directory"); break;
            case 2: TroubleDisk(node, node.RaftDisk, "Raft log"); break;
            case 3:
                SimNode voter = Any();
                TroubleDisk(voter, voter.RaftDisk, "Raft log");
                break;
            case 4 or 5 or 6: LoseGuard(node); break;
            case 7: RefuseWatchdog(node); break;
            case 8: ReloadTags(node); break;
            default: HandOver(); break;
        }
    }

    private void TroubleDisk(SimNode node, DiskModel disk, string what)
    {
        DiskState trouble = world.Rng.Pick(Troubles);
        int forMs = world.Rng.Between(500, 15_000);
        Say($"the disk of the {what} of {node.Name} is {trouble} for {forMs} ms");
        disk.Trouble(trouble, forMs);
        node.Wake();
    }

    private void LoseGuard(SimNode node)
    {
        if (!node.Guard.IsThere || !node.AgentUp || node.IsFrozen) return;
        int forMs = world.Rng.Between(500, 30_000);
        Say($"the guard of {node.Name} is killed, and none can be started for {forMs} ms");
        node.Guard.Withhold(forMs);
        KillAgentWithoutGuard(node, node.Life, node.Guard.MissingSinceMs, world.Now + UnguardedMs);
    }

    /// <summary>The agent dies alone although nothing else fences: at a time when a node that gave its leadership away in time has nothing to fence.</summary>
    private void KillAgentWithoutGuard(SimNode node, int life, long? missingSinceMs, long atMs)
    {
        // In pause a primary goes on without a guard.
        bool isPaused = node.State.Settings.Pause || world.Log.State.Settings.Pause;
        if (over || isPaused || node.Life != life || node.Guard.MissingSinceMs != missingSinceMs) return;
        if (world.Now < atMs)
        {
            world.After(500, () => KillAgentWithoutGuard(node, life, missingSinceMs, atMs));
            return;
        }
        Say($"only the agent of {node.Name} is killed, which has no guard");
        node.KillAgent();
        world.After(world.Rng.Between(5000, 20_000), node.StartAgent);
    }

    private void RefuseWatchdog(SimNode node)
    {
        bool isRequired = world.Rng.Chance(0.7);
        int forMs = world.Rng.Between(500, 20_000);
        Say($"the watchdog of {node.Name} ({(isRequired ? "required" : "automatic")}) cannot be opened for {forMs} ms");
        node.Watchdog.Refuse(isRequired, forMs);
        if (world.Rng.Chance(0.7)) HandOver();
    }

    private void ReloadTags(SimNode node)
    {
        int priority = world.Rng.Between(0, 3);
        Say($"people reload {node.Name} with {(priority == 0 ? "nofailover" : $"failover_priority {priority}")}");
        node.File.Reload(priority);
        world.After(world.Rng.Between(1000, 15_000), () => node.File.Reload(1));
    }
}
