using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Archiving;

/// <summary>Finds the files of a member's own timeline that were deleted before they were archived. Not thread-safe.</summary>
/// <remarks>
/// PostgreSQL's archiver deletes the <c>.ready</c> mark of a missing file (pgarch_ArchiverCopyLoop), and a checkpoint
/// deletes an archived file with its <c>.done</c> mark. Both can happen between two listings, and leave nothing behind.
/// But archiving renames the <c>.ready</c> mark, so the deletion of that mark tells the two cases apart.
/// </remarks>
public sealed class DeletedWalMonitor
{
    private readonly DeletionWatch watch = new();
    private (ulong System, TimelineId Timeline) watched;
    // The files that were found, but are not recorded yet because the write has failed.
    private WalSet found;
    // The segments that may have been completed while no mark could be written or watched.
    private WalSet unwatched;

    /// <summary>Records the deleted files in the backlog. Files that only lost their mark go to the backlog.</summary>
    /// <param name="order">The current order. The watch continues while the order is that of a running primary.</param>
    /// <param name="backlog">The backlog of the order's database system.</param>
    /// <param name="reload">Reloads PostgreSQL.</param>
    public void Look(ArchiveOrder order, WalBacklog backlog, Action reload)
    {
        if (watched != (order.SystemIdentifier, order.OwnTimeline))
        {
            watch.Stop();
            (watched, found, unwatched) = ((order.SystemIdentifier, order.OwnTimeline), default, default);
        }
        ArchiveStatus status = backlog.Status;
        var own = new WalSet(new SegmentRange(order.OwnTimeline, 0, SegmentRange.OpenEnd));
        if (order.Writing is not null || watch.IsActive)
        {
            IEnumerable<string> marks = watch.Read(status.Location, out bool isInterrupted)
                .Where(static name => name.EndsWith(".ready", StringComparison.Ordinal));
            found += own & backlog.SetOf(marks.Select(static name => Path.GetFileNameWithoutExtension(name)));
            // The order can be older than the last WAL switch.
            if (isInterrupted && order.Writing is { } writing) unwatched = new(new SegmentRange(writing.Timeline, 1, writing.End + 1));
        }
        // A standby and pg_rewind delete marks for other reasons.
        if (order is { Writing: null, MayBeWriting: false }) watch.Stop();
        found += (own & backlog.SetOf(status.Orphaned())) + (unwatched & order.Unconfirmed);
        if (found.IsEmpty) return;

        backlog.TakeUnmarked(found, reload);
        backlog.NoteDeleted(backlog.SetOf(found.Files().Select(file => file.Name(order.SegmentBytes)).Where(status.IsGone)));
        (found, unwatched) = (default, unwatched - order.Unconfirmed);
    }
}
