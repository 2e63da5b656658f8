using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The marker files, the owner and the disk of the data directory.</summary>
public sealed record DirectoryObservation
{
    /// <summary>
    /// Whether the directory says durably that this node's agent has managed it: initialized, cloned, rewound or adopted it. What runs in such a directory as
    /// primary is fenced without a lease, quorum or not (<see cref="StateMachine.Lease.Arming"/>).
    /// </summary>
    public bool IsManaged { get; init; }
    /// <summary>
    /// Why another host has the data directory, so that nothing may run on it here; null when none has (<see cref="DirectoryOwnership.Taken"/>).
    /// </summary>
    public string? Taken { get; init; }
    /// <summary>Why nothing may be begun with the data directory yet, or null (<see cref="DirectoryOwnership.Problem"/>).</summary>
    public string? Problem { get; init; }
    /// <summary>
    /// Whether it could be read what the data directory says of promotions and of whom it followed; without that nothing is begun (<see cref="ActionObservation.IsOutdated"/>).
    /// </summary>
    public bool AreMarksKnown { get; init; } = true;
    /// <summary>The durable mark of the last promotion begun in this data directory, or null.</summary>
    public PromotionMark? PromotionMark { get; init; }
    /// <summary>The durable mark of the recorded promotion for which this data directory was last pointed to an upstream, or null.</summary>
    public FollowMark? FollowMark { get; init; }
    /// <summary>Saved WAL that this node has not seen in the history yet, or null.</summary>
    public DiscardedWal? Discarded { get; init; }
    /// <summary>The latest probe of data directory and WAL.</summary>
    public DiskProbeResult DiskProbe { get; init; } = DiskProbeResult.None;
    /// <summary>Read only while space is low. Null before the first reading, and empty after a failure.</summary>
    public StoredWal? StoredWal { get; init; }
    /// <summary>The logs on the volumes of the data and the WAL. Measured only while space is low.</summary>
    public ImmutableArray<LogDirectory> Logs { get; init; } = [];
}
