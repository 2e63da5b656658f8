namespace Patroni.Raft.Postgres.Directories;

/// <summary>The temporary files that a crash or a full disk leaves. PostgreSQL needs free space before it deletes them.</summary>
public static class TemporaryFiles
{
    private const string Prefix = "pgsql_tmp", Restored = "RECOVERYXLOG*";

    /// <summary>
    /// Deletes the segment that <c>restore_command</c> was writing when the disk became full. That file holds the last
    /// bytes until the next call, which takes them again. Meanwhile logins fail, and a restartpoint ends in a PANIC.
    /// This is safe beside a running standby, which asks for the segment again.
    /// </summary>
    public static void RemoveFailedRestore(string dataDir)
    {
        string wal = Path.Combine(dataDir, "pg_wal");
        try
        {
            if (SpaceReserve.IsExhausted(wal)) Array.ForEach(Directory.GetFiles(wal, Restored), File.Delete);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // There may be no data directory yet. The disk probe reports a disk that fails.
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
}
