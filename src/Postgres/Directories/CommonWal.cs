using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// The WAL from before the fork that a rewind needs. Recovery begins at the redo position of the last common
/// checkpoint, but pg_rewind keeps only the segments in which a record ends, from the checkpoint record on
/// (findLastCheckpoint in parsexlog.c). It deletes the others if the leader no longer has them.
/// </summary>
/// <param name="dataDir">The data directory that is rewound.</param>
public sealed class CommonWal(string dataDir)
{
    /// <summary>Hard links must be in <c>pg_wal</c>, where pg_rewind spares only this suffix (filemap.c).</summary>
    internal const string LinksName = "patroni.raft.rewind.DS_Store";

    private readonly string wal = Path.Combine(dataDir, "pg_wal"), links = Path.Combine(dataDir, "pg_wal", LinksName);

    /// <summary>Searches backwards for the last checkpoint before a fork, as pg_rewind does (parsexlog.c).</summary>
    public RewindStart FindStart(TimelineFork fork, int segmentBytes, CancellationToken cancellation)
    {
        using var reader = new WalReader(wal, fork.Timeline, segmentBytes, cancellation);
        for (Lsn end = fork.SwitchLsn; end.IsValid;)
        {
            Lsn start = new((end.Value - 1) / (ulong)segmentBytes * (ulong)segmentBytes);
            if (WalReader.Find(wal, Divergence.SegmentName(fork.Timeline, start, segmentBytes)) is null) break;
            IEnumerable<WalRecord> records = reader.Read(start).TakeWhile(record => record.Start < end);
            if (records.LastOrDefault(static record => record.Redo is not null).Redo is { } redo) return new(fork, redo);
            end = start;
        }
        return new(fork, null);
    }

    /// <summary>The names of the whole segments before the fork that recovery may need.</summary>
    internal string[] Find(ControlData control, TimelineHistory leader, CancellationToken cancellation)
    {
        if (new LocalTimelines(dataDir, control).Fork(leader) is not { } fork) return [];
        int segmentBytes = control.WalSegmentSizeBytes;
        // A checkpoint that was not found can be on an earlier timeline.
        Lsn start = FindStart(fork, segmentBytes, cancellation).Redo ?? Lsn.Zero;
        return [.. Directory.GetFiles(wal).Select(static path => Path.GetFileName(path)).Where(IsNeeded)];

        bool IsNeeded(string name)
        {
            if (SegmentRange.Parse(name, segmentBytes) is not { First: > 0 } segment) return false;
            Lsn end = new((ulong)segment.End * (ulong)segmentBytes);
            return end > start && end <= fork.SwitchLsn
                && segment.Timeline <= fork.Timeline && leader.Contains(segment.Timeline, end);
        }
    }

    /// <summary>Links segments, so that pg_rewind cannot delete their content.</summary>
    internal void Protect(string[] names)
    {
        Release();
        if (names.Length > 0) Directory.CreateDirectory(links);
        foreach (string name in names)
        {
            if (Libc.Link(Path.Combine(wal, name), Path.Combine(links, name)) != 0)
                throw new IOException($"cannot link {name}: {Libc.Describe(Libc.LastError)}");
        }
    }

    /// <summary>Puts back the segments that pg_rewind has deleted. The caller flushes the directory.</summary>
    internal void Restore(int segmentBytes)
    {
        if (!Directory.Exists(links)) return;
        foreach (FileInfo link in new DirectoryInfo(links).GetFiles())
        {
            string path = Path.Combine(wal, link.Name);
            // pg_rewind has truncated a segment that the leader removed during the copy.
            if (link.Length == segmentBytes && !File.Exists(path)) link.MoveTo(path);
        }
    }

    /// <summary>Removes the links.</summary>
    internal void Release()
    {
        if (Directory.Exists(links)) Directory.Delete(links, recursive: true);
    }
}
