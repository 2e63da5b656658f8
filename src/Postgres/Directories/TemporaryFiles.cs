using Patroni.Raft.StateMachine.Space;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>The temporary files that a crash or a full disk leaves. PostgreSQL needs free space before it deletes them.</summary>
public static class TemporaryFiles
{
    private const string Prefix = "pgsql_tmp", Restored = "RECOVERYXLOG*";

    /// <summary>The offset of xlp_seg_size in XLogLongPageHeaderData.</summary>
    private const int SegmentSizeAt = 32;

    /// <summary>
    /// Deletes the segment that <c>restore_command</c> was writing when the disk became full. That file holds the last
    /// bytes until the next call, which takes them again. Meanwhile logins fail, and a restartpoint ends in a PANIC.
    /// A server may be running, so a segment that can still be completed stays.
    /// </summary>
    public static void RemoveFailedRestore(string dataDir)
    {
        string wal = Path.Combine(dataDir, "pg_wal");
        try
        {
            // The free space is read before the lengths. In the other order, a running download would seem too large.
            long freeBytes = new DriveInfo(wal).AvailableFreeSpace;
            if (freeBytes >= SpaceRules.ExhaustedBytes) return;
            foreach (string path in Directory.GetFiles(wal, Restored))
                if (MissingBytes(path) > freeBytes) File.Delete(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The data directory may not exist yet, or PostgreSQL has renamed the file. The probe reports a failing disk.
        }
    }

    /// <summary>Deletes the files of queries and the incomplete WAL segments.</summary>
    /// <param name="dataDir">The data directory.</param>
    /// <param name="isStopped">Asked after the listing, so that no file of a server that starts meanwhile is listed.</param>
    public static void Remove(string dataDir, Func<bool> isStopped)
    {
        string wal = Path.Combine(dataDir, "pg_wal"), queries = Path.Combine(dataDir, "base", Prefix);
        // A process id follows the prefix. The agent keeps a mark of its own in the same directory.
        string[] paths =
        [
            .. Directory.GetFiles(wal, Restored), .. Directory.GetFiles(wal, "xlogtemp.*"),
            .. (Directory.Exists(queries) ? Directory.GetFileSystemEntries(queries, Prefix + "*") : [])
                .Where(static path => char.IsAsciiDigit(Path.GetFileName(path).ElementAtOrDefault(Prefix.Length))),
        ];
        if (paths.Length == 0 || !isStopped()) return;
        foreach (string path in paths)
        {
            if (Directory.Exists(path)) Directory.Delete(path, recursive: true);
            else File.Delete(path);
        }
    }

    /// <summary>The bytes that a segment lacks, according to the size in its first page; 0 if it has no first page.</summary>
    internal static long MissingBytes(string path)
    {
        using var file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
        Span<byte> field = stackalloc byte[sizeof(uint)];
        return RandomAccess.Read(file, field, SegmentSizeAt) == field.Length
            ? BitConverter.ToUInt32(field) - RandomAccess.GetLength(file)
            : 0;
    }
}
