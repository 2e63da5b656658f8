using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>Protects the data in use from the deletion of a leftover. A recorded path can have become part of that data since.</summary>
internal static class LiveData
{
    /// <summary>Deletes a directory with its content, unless it overlaps the data. Symbolic links are not followed.</summary>
    /// <returns>False if the directory is in use, and was kept.</returns>
    public static bool TryDelete(string? directory, string dataDir)
    {
        if (!Directory.Exists(directory)) return true;
        if (Overlaps(directory, dataDir)) return false;
        Directory.Delete(directory, recursive: true);
        return true;
    }

    /// <summary>
    /// Also flushes the deletion. Use it before a record forgets the directory: that record may be on another file
    /// system, and a power loss would then bring back a directory that nothing accounts for.
    /// </summary>
    public static bool TryDeleteDurably(string? directory, string dataDir)
    {
        if (!TryDelete(directory, dataDir)) return false;
        if (Path.GetDirectoryName(directory) is { } parent && Directory.Exists(parent)) DurableFile.FsyncDirectory(parent);
        return true;
    }

    /// <summary>Whether a path is the directory or lies below it, also through symbolic links and bind mounts.</summary>
    public static bool Contains(string directory, string path)
    {
        if (Libc.RealPath(directory) is not { } real || Libc.Identify(real) is not { } wanted) return false;
        for (string? next = Libc.RealPath(path); next is not null; next = Path.GetDirectoryName(next))
            if (Libc.Identify(next) == wanted) return true;
        return false;
    }

    private static bool Overlaps(string directory, string dataDir)
    {
        static string[] Entries(string parent, string pattern = "*") => Directory.Exists(parent) ? Directory.GetFileSystemEntries(parent, pattern) : [];
        string[] tablespaces = Entries(Path.Combine(dataDir, "pg_tblspc"));
        string version = DurableFile.ReadOrNull(Path.Combine(dataDir, "PG_VERSION"))?.Trim() ?? "*";
        string[] relations = [.. Entries(Path.Combine(dataDir, "base")), .. tablespaces.SelectMany(link => Entries(link, $"PG_{version}_*"))];
        // The WAL directory, a log directory or a certificate can be a link.
        IEnumerable<string> links = Entries(dataDir).Where(static entry => new FileInfo(entry).LinkTarget is not null);
        return relations.Any(part => Contains(part, directory))
            || relations.Concat(tablespaces).Concat(links).Append(dataDir).Any(part => Contains(directory, part));
    }
}
