using System.IO.Enumeration;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>Lists a data directory as pg_rewind does: it follows the links to the WAL directory and the tablespaces, and no other links.</summary>
internal static class DataFiles
{
    private static readonly EnumerationOptions Everything = new() { AttributesToSkip = 0, IgnoreInaccessible = false };

    /// <summary>Every file and directory with its relative path, in a stable order.</summary>
    /// <exception cref="UnauthorizedAccessException">A directory cannot be read; the message names it.</exception>
    internal static IEnumerable<(string Path, FileSystemInfo Entry)> Walk(string dataDir) => Walk(dataDir, "");

    /// <summary>Whether a link at this relative path is followed.</summary>
    internal static bool IsFollowed(string path) => path == "pg_wal" || Path.GetDirectoryName(path) == "pg_tblspc";

    /// <summary>The bytes of an entry. Zero for a directory, and for a file that no longer exists.</summary>
    internal static long SizeOf(FileSystemInfo? entry) => entry is FileInfo { Exists: true } file ? file.Length : 0;

    private static IEnumerable<(string Path, FileSystemInfo Entry)> Walk(string directory, string prefix)
    {
        // One database can have a million files, so only their names are kept for sorting.
        List<(string Name, bool IsDirectory)> names = [.. new FileSystemEnumerable<(string, bool)>(
            directory, static (ref entry) => (entry.FileName.ToString(), entry.IsDirectory), Everything)];
        names.Sort(static (one, other) => string.CompareOrdinal(one.Name, other.Name));
        foreach ((string name, bool isDirectory) in names)
        {
            string path = prefix + name, full = Path.Combine(directory, name);
            FileSystemInfo entry = isDirectory ? new DirectoryInfo(full) : new FileInfo(full);
            yield return (path, entry);
            if (!isDirectory || entry.LinkTarget is not null && !IsFollowed(path)) continue;
            foreach ((string, FileSystemInfo) found in Walk(full, path + "/")) yield return found;
        }
    }

    /// <summary>
    /// Removes the sockets and named pipes that a crash has left. pg_rewind does not see such a file here, and then fails when it creates
    /// the file that stands for the source's socket.
    /// </summary>
    internal static void RemoveSockets(string dataDir)
    {
        foreach ((_, FileSystemInfo entry) in Walk(dataDir).Where(static file => file.Entry is FileInfo { LinkTarget: null }))
            if (RegularFile.SizeOf(entry.FullName) is null) entry.Delete();
    }
}
