using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>
/// Finds files in the data directory that stop a backup, a clone or pg_rewind, such as a copy that root has left there.
/// The search begins at the top, where such files usually are. It has a fixed size, however large the database is.
/// </summary>
public static class DataFileRehearsal
{
    private const int MostEntries = 1_000, MostPerDirectory = 200, MostQuestions = 10, Write = 2, Read = 4;
    private const int Fifo = 0x1000;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    /// <summary>Returns the first obstacle, or null.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="source">A server from which this member may have to rewind, or null.</param>
    /// <param name="cancellation">Ends the questions to that server.</param>
    public static async Task<RehearsalFailure?> RunAsync(PostgresSettings settings, PostgresAddress? source, CancellationToken cancellation)
    {
        List<string> fixedPaths = [];
        Queue<string> pending = new([settings.DataDir]);
        for (int seen = 0; seen < MostEntries && pending.TryDequeue(out string? directory);)
        {
            foreach (FileSystemInfo entry in List(directory))
            {
                seen++;
                string path = entry.FullName;
                bool isLink = entry.LinkTarget is not null && entry.Name != "pg_wal" && Path.GetFileName(directory) != "pg_tblspc";
                // Only pg_rewind enters the lost+found of a WAL or tablespace volume.
                if (entry.Name == "lost+found" && source is null) continue;
                if (!isLink && IsDenied(path, Read))
                {
                    return new(ProblemCodes.UnreadableData, $"user {Environment.UserName} cannot read {path}, so backups, clones "
                        + "and pg_rewind can fail; correct its owner and mode, or move it out of the data directory");
                }
                if (!isLink && entry is FileInfo && Libc.TypeAndSize(path) is { Type: Fifo })
                {
                    return new(ProblemCodes.UnreadableData, $"{path} is a named pipe, on which pg_rewind hangs when it reads "
                        + "from this member; move it out of the data directory");
                }
                if (isLink || (entry is FileInfo && IsDenied(path, Write))) fixedPaths.Add(path);
                else if (entry is DirectoryInfo) pending.Enqueue(path);
            }
        }
        return source is { } address && fixedPaths.Count > 0 ? await FindOnSourceAsync(settings, address, fixedPaths, cancellation) : null;
    }

    private static bool IsDenied(string path, int access) => Libc.Access(path, access) != 0 && Libc.LastError == Libc.EACCES;

    private static FileSystemInfo[] List(string directory)
    {
        try
        {
            return [.. new DirectoryInfo(directory).EnumerateFileSystemInfos().Take(MostPerDirectory)];
        }
        catch (DirectoryNotFoundException)
        {
            // The server has removed it meanwhile.
            return [];
        }
    }

    /// <summary>pg_rewind can delete a link or a read-only file, but fails if it has to overwrite one.</summary>
    private static async Task<RehearsalFailure?> FindOnSourceAsync(
        PostgresSettings settings, PostgresAddress source, List<string> paths, CancellationToken cancellation)
    {
        try
        {
            using QueryTimeout timeout = new(Limit, cancellation);
            await using LocalServer server = LocalServer.ForRewind(source, settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            foreach (string path in paths.Order(StringComparer.Ordinal).Take(MostQuestions))
            {
                await using NpgsqlCommand exists = new("SELECT (pg_stat_file($1, true)).size IS NOT NULL", connection);
                exists.Parameters.Add(new NpgsqlParameter<string> { TypedValue = Path.GetRelativePath(settings.DataDir, path) });
                if (await exists.ExecuteScalarAsync(timeout.Token) is not true) continue;
                return new(ProblemCodes.RewindUnusable, $"pg_rewind would fail on this member, because {path} is read-only or "
                    + "a symbolic link; make it a writable file, or move it out of the data directory");
            }
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            // The rehearsal of the logins meets the same error, and reports it.
        }
        return null;
    }
}
