using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>(alone): the primary acknowledges a commit alone only after it has rightly dropped its last standby.</summary>
internal sealed class HostLossOracle(World world)
{
    /// <summary>"About 3 s" in docs/failover.md.</summary>
    private const int AbsenceLimitMs = 2_400;

    private readonly Dictionary<NodeName, long> absentSince = [];
    private readonly HashSet<NodeName> excused = [], alwaysExcused = [];
    private SyncState protecting = SyncState.None;

    /// <summary>Whether no standby can be elected, because the last one was stopped or absent.</summary>
    public bool HasRightlyDropped { get; private set; }

    public void StoppedByOperator(SimNode node, bool repeatedly = false) =>
        (repeatedly ? alwaysExcused : excused).Add(node.Name);

    /// <summary>Takes note of the hosts and of the synchronous set.</summary>
    public void Look()
    {
        ClusterState state = world.Log.State;
        foreach (SimNode node in world.Nodes)
        {
            if (!node.HasPostgres) continue;
            // A standby's connection ends when its shutdown begins.
            if (node.Pg is { IsStreaming: true, State: not Processes.Stopping } || node.Pg.IsWritable) absentSince.Remove(node.Name);
            else absentSince.TryAdd(node.Name, world.Now);
            // A standby is not to blame while it starts after planned work, or while the primary has no network.
            bool isAway = !node.AgentUp || (node.Group != 0 && state.Leader != node.Name);
            if (isAway && world.Now - absentSince.GetValueOrDefault(node.Name, world.Now) >= AbsenceLimitMs)
                excused.Add(node.Name);
        }
        CheckStop(state);
        if (ReferenceEquals(state.Sync, protecting)) return;
        if (state.Sync.Standbys.Length > state.Sync.Quorum)
        {
            excused.ExceptWith(state.Sync.Standbys.Except(protecting.Standbys).Select(static member => member.Node)
                .Where(name => world.NodeOf(name)!.Pg.IsStreaming));
            (protecting, HasRightlyDropped) = (state.Sync, false);
        }
        else if (state.Sync.Standbys.IsEmpty && !HasRightlyDropped)
        {
            NodeName[] wronged = [.. protecting.Standbys.Select(static member => member.Node)
                .Except([.. excused, .. alwaysExcused])];
            if (wronged.Length > 0)
                throw new InvariantViolation("alone", $"{state.Sync.Leader} drops {string.Join(" and ", wronged)}, "
                    + "although neither the operator nor an absence explains that");
            (protecting, HasRightlyDropped) = (SyncState.None, true);
        }
    }

    /// <summary>(early): a primary that commits alone does not begin its shutdown while a standby is returning.</summary>
    private void CheckStop(ClusterState state)
    {
        if (!HasRightlyDropped || state.Leader is not { } leader
            || world.NodeOf(leader) is not { ShutdownRequested: true, Pg.State: Processes.Stopping } primary
            || primary.Pg.SinceMs != world.Now || !world.Log.HasQuorum) return;
        if (world.Nodes.Find(node => node != primary && node is { HasPostgres: true, AgentUp: true, ShutdownRequested: false })
            is { } standby)
            throw new InvariantViolation("early", $"{leader} stops before {standby.Name} can take over");
    }

    /// <summary>Called for a commit that waits for no standby.</summary>
    public void AcknowledgedAlone(SimNode primary)
    {
        Look();
        if (!HasRightlyDropped)
            throw new InvariantViolation("alone", $"{primary.Name} acknowledges a commit that no standby has confirmed");
    }
}
