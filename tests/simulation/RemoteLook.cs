using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>What a standby leader sees of the other site's primary.</summary>
internal sealed class RemoteLook(World world, SimNode node)
{
    private bool isUnderWay;

    /// <summary>What was found there last; null when nobody answered, or was asked.</summary>
    public RemoteSight? Sight { get; private set; }

    public RemoteCheck? Check { get; private set; }

    /// <summary>The agent starts.</summary>
    public void Forget() => (isUnderWay, Sight, Check) = (false, null, null);

    public void Begin()
    {
        if (isUnderWay) return;
        isUnderWay = true;
        int life = node.Life;
        long askedMs = node.LocalMs;
        Epoch epoch = node.State.Lease?.Epoch ?? default;
        // As the agent: who finds nobody waits before it asks again.
        world.After(world.Rng.Between(5, 400) + (world.Remote!.IsCutFrom(node) ? 2000 : 0), () => node.WhenAwake(() =>
        {
            isUnderWay = false;
            if (!node.AgentUp || node.Life != life) return;
            RemoteSite remote = world.Remote!;
            ulong system = remote.SystemIdentifier + (node.Mishap == Mishap.RemoteReplaced ? 2u : 0);
            Sight = remote.IsCutFrom(node)
                ? null
                : new(system, remote.Wal.Timeline, remote.Wal.End, remote.Wal.Branch.History, remote.IsWritable, epoch, node.LocalMs);
            Check = new(askedMs, Sight is { IsWritable: true }, Sight is null ? "timed out" : "");
            node.Wake();
        }));
    }
}
