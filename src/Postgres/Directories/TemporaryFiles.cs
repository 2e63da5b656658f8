namespace Patroni.Raft.Postgres.Directories;

/// <summary>The temporary files that a crash leaves. PostgreSQL deletes them at its next start, which needs free space.</summary>
public static class TemporaryFiles
{
    private const string Prefix = "pgsql_tmp";

    /// <summary>Deletes the files of queries and the incomplete WAL segments.</summary>
    /// <param name="dataDir">The data directory.</param>
    /// <param name="isStopped">Asked after the listing, so that no file of a server that starts meanwhile is listed.</param>
    public static void Remove(string dataDir, Func<bool> isStopped)
    {
        string wal = Path.Combine(dataDir, "pg_wal"), queries = Path.Combine(dataDir, "base", Prefix);
        // A process id follows the prefix. The agent keeps a mark of its own in the same directory.
        string[] paths =
        [
            .. Directory.GetFiles(wal, "RECOVERYXLOG*"), .. Directory.GetFiles(wal, "xlogtemp.*"),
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
