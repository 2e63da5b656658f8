using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// Lets a standby follow a promotion although its WAL ends in an incomplete record that continues in a later segment.
/// PostgreSQL would request that segment from the new timeline for as long as the new primary has not reached it
/// (WaitForWALToBecomeAvailable in xlogrecovery.c). With the first segment of the new timeline, it never reads the record.
/// </summary>
/// <param name="dataDir">The data directory of a stopped standby.</param>
/// <param name="control">Its control data.</param>
/// <param name="promotion">A recorded promotion.</param>
public sealed class ForkSegment(string dataDir, ControlData control, Promotion promotion)
{
    private readonly int segmentBytes = control.WalSegmentSizeBytes;

    /// <summary>Whether the valid records end exactly at the fork, and an incomplete record fills the rest of that segment.</summary>
    public bool IsNeeded(CancellationToken cancellation)
    {
        Lsn fork = promotion.ForkLsn;
        var local = new LocalTimelines(dataDir, control);
        if (!control.WasInRecovery || local.Current != promotion.ParentTimeline || local.KnownEnd(local.Current) > fork) return false;
        if (File.Exists(PathOn(promotion.Timeline)) || !File.Exists(PathOn(promotion.ParentTimeline))) return false;
        if (new WalFiles(dataDir, control).EndAfter(fork) is not { } written
            || SegmentRange.SegmentOf(written, segmentBytes) == SegmentRange.SegmentOf(fork, segmentBytes)) return false;

        return LocalWal.EndOfTimeline(dataDir, control, cancellation) == fork;
    }

    /// <summary>Copies the segment up to the fork, as the promotion did on the new primary. No existing file changes.</summary>
    public void Create()
    {
        byte[] segment = File.ReadAllBytes(PathOn(promotion.ParentTimeline));
        segment.AsSpan((int)(promotion.ForkLsn.Value % (ulong)segmentBytes)).Clear();
        DurableFile.Write(PathOn(promotion.Timeline), segment, DataFileMode.Of(dataDir));
    }

    private string PathOn(TimelineId timeline) =>
        Path.Combine(dataDir, "pg_wal", Divergence.SegmentName(timeline, promotion.ForkLsn, segmentBytes));
}
