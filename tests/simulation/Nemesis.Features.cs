using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <content>The plot <see cref="Plot.Features"/>.</content>
internal sealed partial class Nemesis
{
    private void DisturbFeatures()
    {
        GiveUpVotes();
        switch (world.Rng.Between(0, 4))
        {
            case 0: BreakLink(AnyData(), AnyData()); break;
            case 1: HandOver(); break;
            case 2 when Primary is { } primary:
                SlowStandby(AnyData());
                world.After(world.Rng.Between(0, 4000), () => { if (!over) Crash(primary); });
                break;
            default: DisturbStandbys(); break;
        }
    }

    /// <summary>The agent asks for this change itself, through the Raft leader.</summary>
    private void GiveUpVotes()
    {
        foreach (SimNode node in world.Nodes.Where(node => !node.File.WantsVote && node != world.Log.Leader))
        {
            if (world.Log.State.Peers.GetValueOrDefault(node.Name) is { IsNonVoter: false } peer
                && !world.Log.State.Sync.Standbys.Any(standby => standby.Node == node.Name))
                node.Post(new RegisterPeer(peer with { IsNonVoter = true }) { SetsVote = true });
        }
    }

    private void BreakLink(SimNode one, SimNode other)
    {
        if (one == other) return;
        Say($"the link between {one.Name} and {other.Name} fails");
        world.BrokenLink = (one, other);
        world.After(world.Rng.Between(2000, 20_000), () => world.BrokenLink = null);
    }
}
