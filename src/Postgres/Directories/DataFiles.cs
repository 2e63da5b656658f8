namespace Patroni.Raft.Postgres.Directories;

/// <summary>Lists a data directory as pg_rewind does: it follows the links to the WAL directory and the tablespaces, and no other links.</summary>
internal static class DataFiles
{
    /// <summary>Every file and directory with its relative path, in a stable order.</summary>
    /// <exception cref="UnauthorizedAccessException">A directory cannot be read; the message names it.</exception>
    internal static IEnumerable<(string Path, FileSystemInfo Entry)> Walk(string dataDir) => Walk(new(dataDir), "");

    private static IEnumerable<(string Path, FileSystemInfo Entry)> Walk(DirectoryInfo directory, string prefix)
    {
        foreach (FileSystemInfo entry in directory.EnumerateFileSystemInfos().OrderBy(static entry => entry.Name, StringComparer.Ordinal))
        {
            string path = prefix + entry.Name;
            yield return (path, entry);
            if (entry is not DirectoryInfo inner || inner.LinkTarget is not null && path != "pg_wal" && prefix != "pg_tblspc/") continue;
            foreach ((string, FileSystemInfo) found in Walk(inner, path + "/")) yield return found;
        }
    }

    /// <summary>
    /// Removes the sockets and named pipes that a crash has left. pg_rewind does not see such a file here, and then fails when it creates
    /// the file that stands for the source's socket.
    /// </summary>
    internal static void RemoveSockets(string dataDir)
    {
        foreach ((_, FileSystemInfo entry) in Walk(dataDir).Where(static file => file.Entry is FileInfo { LinkTarget: null }).ToList())
            if (RegularFile.SizeOf(entry.FullName) is null) entry.Delete();
    }
}
