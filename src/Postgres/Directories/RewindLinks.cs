using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Hard links that keep WAL during a rewind. Recovery begins at the redo position of the last common checkpoint, but
/// pg_rewind keeps only the segments in which a record ends, from the checkpoint record on (findLastCheckpoint in
/// parsexlog.c). It deletes the others if the leader no longer has them.
/// </summary>
/// <param name="dataDir">The data directory that is rewound.</param>
internal sealed class RewindLinks(string dataDir)
{
    /// <summary>Hard links must be in <c>pg_wal</c>, where pg_rewind spares only this suffix (filemap.c).</summary>
    internal const string Name = "patroni.raft.rewind.DS_Store";

    private readonly string wal = Path.Combine(dataDir, "pg_wal"), links = Path.Combine(dataDir, "pg_wal", Name);

    /// <summary>Links segments, so that pg_rewind cannot delete their content. Existing links stay.</summary>
    internal void Protect(string[] names)
    {
        if (names.Length > 0) Directory.CreateDirectory(links);
        foreach (string name in names.Where(name => !File.Exists(Path.Combine(links, name))))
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
