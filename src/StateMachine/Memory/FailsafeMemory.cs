using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>What the holder remembers of failsafe mode; nothing of it outlives the agent.</summary>
public sealed record FailsafeMemory
{
    /// <summary>Nothing asked, nothing proposed.</summary>
    public static FailsafeMemory Empty { get; } = new();

    /// <summary>When the last round of questions began, CLOCK_BOOTTIME milliseconds.</summary>
    public long AskedAtMs { get; init; }

    /// <summary>Topologies proposed; each may be in force unknown as long as the version it names is the newest known.</summary>
    private ImmutableList<SetFailsafeTopology> Proposed { get; init; } = [];

    /// <summary>Notes a topology before it is proposed: from then on it may be in force.</summary>
    public FailsafeMemory Propose(SetFailsafeTopology topology) =>
        Proposed.Contains(topology)
            ? this
            : this with
            { Proposed = Proposed.RemoveAll(other => other.ExpectedVersion != topology.ExpectedVersion || other.Epoch != topology.Epoch).Add(topology) };

    /// <summary>Every topology that may be in force under an epoch.</summary>
    internal IEnumerable<ImmutableSortedDictionary<NodeName, string>> MayBeInForce(ClusterState state, Epoch epoch) =>
        Proposed.Where(topology => topology.Epoch == epoch && topology.ExpectedVersion == state.FailsafeVersion)
            .Select(static topology => topology.Topology).Prepend(state.FailsafeTopology);
}
