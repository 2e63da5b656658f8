using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Effects;

/// <summary>What a member does with its WAL backlog.</summary>
/// <param name="SystemIdentifier">The database system. Files of another system are never archived.</param>
/// <param name="SegmentBytes">The size of a WAL segment.</param>
/// <param name="OwnTimeline">The newest recorded timeline that this member wrote. Another member may write any later one.</param>
public sealed record ArchiveOrder(ulong SystemIdentifier, int SegmentBytes, TimelineId OwnTimeline)
{
    /// <summary>Whether the cluster state has a record of the unarchived WAL.</summary>
    public bool IsTracked { get; init; }
    /// <summary>On a running primary whose archiver is tracked: the segment that it writes. Otherwise null.</summary>
    public SegmentRange? Writing { get; init; }
    /// <summary>Whether the leader's server runs and does not answer, so that <see cref="Writing"/> is not known.</summary>
    public bool MayBeWriting { get; init; }
    /// <summary>The complete segments of a running primary's timeline that are not recorded as archived.</summary>
    public WalSet Unconfirmed { get; init; }
    /// <summary>Whether the member is no primary, so that the files which its archiver has left go to the backlog.</summary>
    public bool Collects { get; init; }
    /// <summary>Whether no call begins yet, because it would delay a rewind or the end of a switchover.</summary>
    public bool Defers { get; init; }
    /// <summary>The complete files of <c>pg_wal</c> to add to the backlog.</summary>
    public WalSet Keep { get; init; }
    /// <summary>The files to keep without archiving them, because they are another member's task.</summary>
    public WalSet Leave { get; init; }
    /// <summary>The files to look for in the archive first, because a former primary may have archived them.</summary>
    public WalSet Verify { get; init; }
    /// <summary>The files to delete from the backlog.</summary>
    public WalSet Drop { get; init; }
    /// <summary>The files that an operator has given up, which PostgreSQL's archiver must skip too.</summary>
    public WalSet Discard { get; init; }
    /// <summary>Whether the disk is full, so that failed files are retried soon.</summary>
    public bool IsUrgent { get; init; }
    /// <summary>Whether to turn WAL recycling off even without a backlog, so that checkpoints free disk space.</summary>
    public bool AvoidsRecycling { get; init; }
}
