using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The replication slots.</summary>
public sealed record SlotsObservation
{
    /// <summary>The replication slots of the PostgreSQL that answers.</summary>
    public ImmutableArray<ReplicationSlot> All { get; init; } = [];
    /// <summary>What the primary keeps of its system catalogs, as it was asked last; null when it was not.</summary>
    public CatalogHorizons? Horizons { get; init; }
}
