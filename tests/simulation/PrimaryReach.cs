using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>Connections to another host, by which the primary finds out whether a silent standby is gone.</summary>
internal sealed class PrimaryReach(World world, SimNode node)
{
    private const int ConnectTimeoutMs = 1_000;
    private readonly List<Contact> contacts = [];

    public bool IsUnderWay { get; private set; }

    /// <summary>The agent starts.</summary>
    public void Forget()
    {
        contacts.Clear();
        IsUnderWay = false;
    }

    /// <summary>What came of the attempts since this was asked last.</summary>
    public ImmutableArray<Contact> TakeContacts()
    {
        ImmutableArray<Contact> taken = [.. contacts];
        contacts.Clear();
        return taken;
    }

    public void Try(NodeName other)
    {
        IsUnderWay = true;
        SimNode target = world.NodeOf(other)!;
        long began = node.LocalMs;
        int life = node.Life;
        void End(ContactKind kind, int afterMs) => world.After(afterMs, () => node.WhenAwake(() =>
        {
            if (!node.AgentUp || node.Life != life) return;
            IsUnderWay = false;
            contacts.Add(new(other, kind, began, node.LocalMs));
            node.Wake();
        }));
        world.After(world.Rng.Between(1, 8), () =>
        {
            if (!world.Connects(node, target)) End(ContactKind.Unreachable, ConnectTimeoutMs);
            // The kernel takes the connection for a process that is stopped.
            else End(target.AgentUp || target.Pg.HasProcesses ? ContactKind.Accepted : ContactKind.Refused, world.Rng.Between(1, 8));
        });
    }
}
