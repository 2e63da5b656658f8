using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>The history of the replication slots.</summary>
public sealed record SlotMemory
{
    /// <summary>Since when nobody uses which replication slot.</summary>
    public SlotWatch Watch { get; init; } = SlotWatch.None;
    /// <summary>The standbys without which no change feed goes on (<see cref="FeedStandbys"/>).</summary>
    public ImmutableSortedSet<string> FeedStandbys { get; init; } = SlotNames.None;
    /// <summary>Which copies of logical slots can be read, before version 17.</summary>
    public FeedCopies Copies { get; init; } = FeedCopies.None;
    /// <summary>Where the consumers of permanent slots were on the last primary that was another node.</summary>
    public ImmutableArray<SlotPosition> Consumed { get; init; } = [];
    /// <summary>Whether this replica claims the turn to restart for copies of logical slots.</summary>
    public bool ClaimsCopyTurn { get; init; }
}
