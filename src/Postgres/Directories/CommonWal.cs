using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Protects the WAL from before the fork during pg_rewind. Recovery begins at the redo position of the last common
/// checkpoint, but pg_rewind keeps only the segments in which a record ends, from the checkpoint record on
/// (findLastCheckpoint in parsexlog.c). It deletes the others if the leader no longer has them.
/// </summary>
/// <param name="dataDir">The data directory that is rewound.</param>
internal sealed class CommonWal(string dataDir)
{
    private const string StartLine = "START WAL LOCATION: ";
    private readonly string wal = Path.Combine(dataDir, "pg_wal");

    // Hard links must be on the volume of pg_wal. There, pg_rewind spares only paths with this suffix (filemap.c).
    private readonly string links = Path.Combine(dataDir, "pg_wal", "patroni.raft.rewind.DS_Store");

    /// <summary>Links the segments before the fork. This needs no space, because pg_rewind deletes last.</summary>
    internal void Protect(TimelineFork fork, TimelineHistory leader, int segmentBytes)
    {
        Release();
        Directory.CreateDirectory(links);
        foreach (string path in Directory.GetFiles(wal))
        {
            string name = Path.GetFileName(path);
            if (SegmentRange.Parse(name, segmentBytes) is not { First: > 0 } segment) continue;
            Lsn end = new((ulong)segment.End * (ulong)segmentBytes);
            bool isCommon =
                segment.Timeline <= fork.Timeline && end <= fork.SwitchLsn && leader.Contains(segment.Timeline, end);
            if (isCommon && Libc.Link(path, Path.Combine(links, name)) != 0)
                throw new IOException($"cannot link {path}: {Libc.Describe(Libc.LastError)}");
        }
    }

    /// <summary>Puts back the deleted segments that recovery needs. The caller flushes the directory.</summary>
    internal void Restore(int segmentBytes)
    {
        if (!Directory.Exists(links) || RecoveryStart() is not { } start) return;
        foreach (FileInfo link in new DirectoryInfo(links).GetFiles())
        {
            string path = Path.Combine(wal, link.Name);
            bool isNeeded =
                SegmentRange.Parse(link.Name, segmentBytes)?.First >= SegmentRange.SegmentOf(start, segmentBytes);
            // pg_rewind has truncated a segment that the leader removed during the copy.
            if (isNeeded && link.Length == segmentBytes && !File.Exists(path)) link.MoveTo(path);
        }
    }

    /// <summary>Removes the links.</summary>
    internal void Release()
    {
        if (Directory.Exists(links)) Directory.Delete(links, recursive: true);
    }

    private Lsn? RecoveryStart() =>
        DurableFile.ReadOrNull(Path.Combine(dataDir, "backup_label")) is { } label
        && label.StartsWith(StartLine, StringComparison.Ordinal)
        && Lsn.TryParse(label[StartLine.Length..].Split(' ')[0], out Lsn start)
            ? start
            : null;
}
