using System.Text;
using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// Finds the obstacles that pg_rewind or pg_basebackup meets only after the local data is gone: a file that cannot be read on the source or written here,
/// and a lack of space.
/// <c>pg_rewind --dry-run</c> would transfer all data twice, needs a clean shutdown, and does not test whether the target is writable.
/// </summary>
internal static class RewindChecks
{
    private static readonly TimeSpan ListingStandstill = TimeSpan.FromMinutes(5);

    // The files that pg_rewind copies (manual, pg_rewind, "How It Works"). Reading zero bytes proves that the leader can open a file.
    // From version 15 on, pg_rewind also opens empty files. The leader's agent hides the server's socket from it.
    // For a clone, $1 leaves out the directories that may be symbolic links, because pg_basebackup skips those.
    // A clone also omits unlogged relations, which have an init fork.
    private const string Listing = """
        WITH RECURSIVE files (path, size, isdir) AS (
          SELECT '.'::text, 0::bigint, true
          UNION ALL
          SELECT path || '/' || name, file.size, file.isdir
          FROM (SELECT path FROM files WHERE isdir) parent, pg_catalog.pg_ls_dir(path, true, false) name,
            pg_catalog.pg_stat_file(path || '/' || name, true) file
          WHERE path !~ '^\./pg_(dynshmem|notify|replslot|serial|snapshots|stat_tmp|subtrans)$' AND file.size IS NOT NULL
            AND (NOT $1 OR path = '.' OR path ~ '^\./(base|global|pg_tblspc)(/|$)')
            AND name !~ '^(pgsql_tmp|pg_internal\.init)|^(backup_label|backup_manifest|tablespace_map|postmaster\.(pid|opts))$')
        SELECT pg_catalog.textsend(pg_catalog.substr(path, 3)),
          CASE WHEN isdir THEN 0 WHEN NOT $1 OR size = 0 OR path !~ '/\d+([._]\w+)*$' THEN size
            WHEN (pg_catalog.pg_stat_file(pg_catalog.regexp_replace(path, '[._][^/]*$', '') || '_init', true)).size IS NULL
            THEN size ELSE 0 END,
          CASE WHEN space.oid IS NOT NULL THEN pg_catalog.pg_tablespace_location(space.oid) ELSE '' END,
          CASE WHEN NOT isdir AND (size > 0 OR NOT $1 AND path !~ '^\./\.s\.PGSQL\.\d+$' AND pg_catalog.current_setting('server_version_num')::int >= 150000)
            THEN pg_catalog.pg_read_binary_file(path, 0, 0, true) END, isdir
        FROM files LEFT JOIN pg_catalog.pg_tablespace space ON path = './pg_tblspc/' || space.oid::text WHERE path <> '.'
        """;

    /// <summary>Changes nothing. Returns the obstacle with its remedy, the largest possible growth in bytes, and whether the leader has a socket.</summary>
    internal static async Task<(string? Obstacle, long Growth, bool HasSocket)> RunAsync(
        PostgresAddress leader, PostgresSettings settings, string[] keptSegments, Action<string>? stalled,
        Action<Exception> failed, CancellationToken cancellation)
    {
        FileComparison comparison;
        try
        {
            comparison = new(settings.DataDir, keptSegments, cancellation);
        }
        catch (UnauthorizedAccessException denied)
        {
            return ($"{ErrorText.Of(denied)}. Give user {Environment.UserName} access to that path, or move it out of the data directory", 0, false);
        }
        if (await ListAsync(leader, settings, isClone: false, comparison.Add, stalled, failed, cancellation) is { } error)
            return ($"the leader's files cannot be read ({error}); make them readable for PostgreSQL or move them out of its data directory", 0, false);
        return (comparison.Finish(), comparison.Growth, comparison.HasSocket);
    }

    /// <summary>Changes nothing. Returns why pg_basebackup is certain to fail, or null. A source that cannot be listed proves nothing.</summary>
    internal static async Task<string?> WhyNoCloneAsync(
        PostgresAddress address, PostgresSettings settings, bool mapsTablespaces, Action<string>? stalled, CancellationToken cancellation)
    {
        if (Libc.Access(settings.Binary("pg_basebackup"), 1) != 0) return $"{settings.Binary("pg_basebackup")} is missing or not executable";
        bool isUnreadable = false;
        var space = new SpaceBalance(settings.DataDir);
        void Count(SourceFile file)
        {
            // A base backup omits temporary relations, and does not follow a link at the top.
            if (file.Path.Contains('/') && !Path.GetFileName(file.Path).StartsWith('t')) space.Add(file);
        }

        string? error = await ListAsync(address, settings, isClone: true, Count, stalled,
            failure => isUnreadable = failure is PostgresException { Routine: "read_binary_file" or "ReadDirExtended" }, cancellation);
        if (isUnreadable) return $"the source's files cannot be read ({error}); make them readable for PostgreSQL or move them out of its data directory";
        if (error is not null || mapsTablespaces) return null;
        if (InnerTablespaces.Describe(space.TablespaceLocations, settings.DataDir) is { } inner) return inner;
        foreach (string location in space.TablespaceLocations)
            if (DirectoryAccess.WhyNotWritten(location) is { } denied) return $"the source has a tablespace in {location}, but {denied}";
        try
        {
            foreach ((string path, FileSystemInfo entry) in DataFiles.Walk(settings.DataDir))
                space.Add(path, -DataFiles.SizeOf(entry));
            return space.WhyNoSpace();
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Passes on each file as it arrives. Returns null after the last one, or the error.</summary>
    private static async Task<string?> ListAsync(PostgresAddress leader, PostgresSettings settings, bool isClone,
        Action<SourceFile> found, Action<string>? stalled, Action<Exception> failed, CancellationToken cancellation)
    {
        var limit = new ProgressLimit($"the listing of files on {leader}", ListingStandstill) { Report = stalled };
        (_, string? error) = await LeaderInspection.AskAsync(leader, ListingStandstill, cancellation, async timeout =>
        {
            await using LocalServer server = LocalServer.ForRewind(leader, settings, TimeSpan.Zero);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            await using NpgsqlCommand command = new(Listing, connection) { Parameters = { new NpgsqlParameter<bool> { TypedValue = isClone } } };
            int rows = 0;
            using var monitor = ProgressMonitor.Start(connection.ProcessID, limit, () => Interlocked.Exchange(ref rows, 0) > 0);
            await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(timeout.Token);
            while (await reader.ReadAsync(timeout.Token))
            {
                found(new(Encoding.UTF8.GetString((byte[])reader[0]), reader.GetInt64(1), reader.GetString(2), reader.GetBoolean(4)));
                if (Interlocked.Increment(ref rows) == 1) timeout.Start();
            }
            return (true, (string?)null);
        }, failed);
        return error;
    }
}
