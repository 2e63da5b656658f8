using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>What the files of the data directory say about its WAL. PostgreSQL need not run.</summary>
public sealed record StoredWal
{
    /// <summary>The segments that recovery, the local archiver and the WAL summarizer no longer need.</summary>
    public WalSet Finished { get; init; }
    /// <summary>Whether there are recycled segments, which can be deleted only while PostgreSQL is stopped.</summary>
    public bool HasRecycled { get; init; }
    /// <summary>The redo position of the last checkpoint or restartpoint.</summary>
    public Lsn Redo { get; init; }
    /// <summary><c>wal_keep_size</c> in bytes.</summary>
    public long KeepBytes { get; init; }
    /// <summary>The number of files that wait for PostgreSQL's archiver.</summary>
    public int Waiting { get; init; }
    /// <summary>The replication slots, at the positions that they would have after a crash.</summary>
    public ImmutableArray<ReplicationSlot> Slots { get; init; } = [];
    /// <summary>The result of the search for <see cref="Effects.SpaceOrder.Fork"/>; null if none was ordered.</summary>
    public RewindStart? RewindStart { get; init; }
}

/// <summary>Where the WAL begins that pg_rewind needs.</summary>
/// <param name="Fork">Where the cluster left the member's timeline.</param>
/// <param name="Redo">The redo position of the last checkpoint before the fork; null if it was not found.</param>
public sealed record RewindStart(TimelineFork Fork, Lsn? Redo);
