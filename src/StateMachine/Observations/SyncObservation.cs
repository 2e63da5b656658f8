using System.Collections.Immutable;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The input for synchronous replication.</summary>
public sealed record SyncObservation
{
    /// <summary>For whom PostgreSQL lets commits wait; null when it cannot be asked.</summary>
    public NamesInForce? Names { get; init; }
    /// <summary>What came of attempts to reach another node (<see cref="StateMachine.Node.ReachHost"/>) since the last turn.</summary>
    public ImmutableArray<Contact> Contacts { get; init; } = [];
    /// <summary>Whether such an attempt is under way.</summary>
    public bool IsReaching { get; init; }
}
