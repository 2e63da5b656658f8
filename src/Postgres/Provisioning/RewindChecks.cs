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
    private const int Write = 2, NamedPaths = 5;
    private static readonly TimeSpan ListingStandstill = TimeSpan.FromMinutes(5);

    // The files that pg_rewind copies (manual, pg_rewind, "How It Works"). Reading zero bytes proves that the leader can open a file.
    // From version 15 on, pg_rewind also opens empty files. The leader's agent hides the server's socket from it.
    // For a clone, $1 leaves out the directories that may be symbolic links, because pg_basebackup skips those.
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
        SELECT pg_catalog.textsend(pg_catalog.substr(path, 3)), CASE WHEN isdir THEN 0 ELSE size END,
          CASE WHEN space.oid IS NOT NULL THEN pg_catalog.pg_tablespace_location(space.oid) ELSE '' END,
          CASE WHEN NOT isdir AND (size > 0 OR NOT $1 AND path !~ '^\./\.s\.PGSQL\.\d+$' AND pg_catalog.current_setting('server_version_num')::int >= 150000)
            THEN pg_catalog.pg_read_binary_file(path, 0, 0, true) END, isdir
        FROM files LEFT JOIN pg_catalog.pg_tablespace space ON path = './pg_tblspc/' || space.oid::text WHERE path <> '.'
        """;

    private sealed record SourceFile(long Size, string TablespaceLocation, bool IsDirectory);

    /// <summary>Changes nothing. Returns the obstacle with its remedy, the largest possible growth in bytes, and whether the leader has a socket.</summary>
    internal static async Task<(string? Obstacle, long Growth, bool HasSocket)> RunAsync(
        PostgresAddress leader, PostgresSettings settings, string[] keptSegments, Action<string>? stalled,
        Action<Exception> failed, CancellationToken cancellation)
    {
        (Dictionary<string, SourceFile>? source, string? error) = await ListAsync(leader, settings, isClone: false, stalled, failed, cancellation);
        if (source is null)
            return ($"the leader's files cannot be read ({error}); make them readable for PostgreSQL or move them out of its data directory", 0, false);
        Dictionary<string, FileSystemInfo> local = [];
        try
        {
            foreach ((string path, FileSystemInfo entry) in DataFiles.Walk(settings.DataDir)) local[path] = entry;
        }
        catch (UnauthorizedAccessException denied)
        {
            return ($"{ErrorText.Of(denied)}. Give user {Environment.UserName} access to that path, or move it out of the data directory", 0, false);
        }
        // These files stay, so they free no space.
        IEnumerable<string> staying = keptSegments.Select(static name => $"pg_wal/{name}").Except(source.Keys)
            .Concat(local.Keys.Where(static path => path.Contains(RewindLinks.Name, StringComparison.Ordinal)));
        foreach (string path in staying.ToArray()) local.Remove(path);
        string dataDir = settings.DataDir;
        return (WhyNotWritable(dataDir, source, local) ?? WhyNoSpace(dataDir, source, local),
            source.Sum(file => Math.Max(0, file.Value.Size - SizeOf(local.GetValueOrDefault(file.Key)))), source.Keys.Any(SocketHider.IsSocket));
    }

    /// <summary>Changes nothing. Returns why pg_basebackup is certain to fail, or null. A source that cannot be listed proves nothing.</summary>
    internal static async Task<string?> WhyNoCloneAsync(
        PostgresAddress address, PostgresSettings settings, bool mapsTablespaces, Action<string>? stalled, CancellationToken cancellation)
    {
        if (Libc.Access(settings.Binary("pg_basebackup"), 1) != 0) return $"{settings.Binary("pg_basebackup")} is missing or not executable";
        bool isUnreadable = false;
        (Dictionary<string, SourceFile>? source, string? error) = await ListAsync(address, settings, isClone: true, stalled,
            failure => isUnreadable = failure is PostgresException { Routine: "read_binary_file" or "ReadDirExtended" }, cancellation);
        if (isUnreadable) return $"the source's files cannot be read ({error}); make them readable for PostgreSQL or move them out of its data directory";
        if (source is null || mapsTablespaces) return null;
        if (InnerTablespaces.Describe(source.Values.Select(static file => file.TablespaceLocation), settings.DataDir) is { } inner) return inner;
        foreach (string location in source.Values.Select(static file => file.TablespaceLocation).Where(Path.IsPathRooted))
            if (DirectoryAccess.WhyNotWritten(location) is { } denied) return $"the source has a tablespace in {location}, but {denied}";
        // A base backup omits unlogged and temporary relations, and does not follow a link at the top.
        Dictionary<string, SourceFile> copied = new(source.Where(file => file.Key.Contains('/') && !Path.GetFileName(file.Key).StartsWith('t')
            && !source.ContainsKey(Path.Join(Path.GetDirectoryName(file.Key), Path.GetFileName(file.Key).Split('.', '_')[0] + "_init"))));
        try
        {
            return WhyNoSpace(settings.DataDir, copied, DataFiles.Walk(settings.DataDir).ToDictionary());
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static async Task<(Dictionary<string, SourceFile>? Files, string? Error)> ListAsync(
        PostgresAddress leader, PostgresSettings settings, bool isClone, Action<string>? stalled, Action<Exception> failed, CancellationToken cancellation)
    {
        var limit = new ProgressLimit($"the listing of files on {leader}", ListingStandstill) { Report = stalled };
        return await LeaderInspection.AskAsync(leader, ListingStandstill, cancellation, async timeout =>
        {
            await using LocalServer server = LocalServer.ForRewind(leader, settings, TimeSpan.Zero);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            await using NpgsqlCommand command = new(Listing, connection) { Parameters = { new NpgsqlParameter<bool> { TypedValue = isClone } } };
            Dictionary<string, SourceFile> files = [];
            int rows = 0;
            using var monitor = ProgressMonitor.Start(connection.ProcessID, limit, () => Interlocked.Exchange(ref rows, 0) > 0);
            await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(timeout.Token);
            while (await reader.ReadAsync(timeout.Token))
            {
                files[Encoding.UTF8.GetString((byte[])reader[0])] = new(reader.GetInt64(1), reader.GetString(2), reader.GetBoolean(4));
                if (Interlocked.Increment(ref rows) == 1) timeout.Start();
            }
            return ((Dictionary<string, SourceFile>?)files, (string?)null);
        }, failed);
    }

    private static string? WhyNotWritable(string dataDir, Dictionary<string, SourceFile> source, Dictionary<string, FileSystemInfo> local)
    {
        foreach ((string path, SourceFile file) in source)
            if (Path.IsPathRooted(file.TablespaceLocation) && !local.ContainsKey(path) && Libc.Access(file.TablespaceLocation, Write) != 0)
                return $"the leader has a tablespace in {file.TablespaceLocation}; create that directory on this host, owned by user {Environment.UserName}";
        // The leader lists the target of a link, and pg_rewind refuses a path that has another type here.
        foreach ((string path, FileSystemInfo entry) in local.Where(entry => source.ContainsKey(entry.Key)))
        {
            bool isLink = entry.LinkTarget is not null && path != "pg_wal" && Path.GetDirectoryName(path) != "pg_tblspc";
            if (isLink || entry is DirectoryInfo != source[path].IsDirectory)
                return $"{entry.FullName} is a symbolic link, or has another type than on the leader; move it out of the data directory";
        }

        // A file that both sides have is overwritten. A file that one side lacks is created or removed, which needs its directory.
        IEnumerable<string> written = source.Keys.Where(path => local.GetValueOrDefault(path) is FileInfo).Concat(
            source.Keys.Except(local.Keys).Concat(local.Keys.Except(source.Keys)).Select(static path => Path.GetDirectoryName(path)!).Distinct());
        string[] denied = [.. written.Select(path => Path.Combine(dataDir, path))
            .Where(static path => Libc.Access(path, Write) != 0 && Libc.LastError != Libc.ENOENT).Order(StringComparer.Ordinal)];
        if (denied.Length == 0) return null;
        return $"user {Environment.UserName} cannot write {string.Join(", ", denied.Take(NamedPaths))}"
            + (denied.Length > NamedPaths ? $" and {denied.Length - NamedPaths} more" : "")
            + "; make each writable (chown, chmod u+w) or move it out of the data directory";
    }

    /// <summary>Refuses only when the result cannot fit: the peak depends on the order in which pg_rewind writes and removes files.</summary>
    private static string? WhyNoSpace(string dataDir, Dictionary<string, SourceFile> source, Dictionary<string, FileSystemInfo> local)
    {
        string Place(string path) => path.Split('/') switch
        {
            ["pg_wal", _, ..] => Path.Combine(dataDir, "pg_wal"),
            ["pg_tblspc", var oid, _, ..] when local.TryGetValue($"pg_tblspc/{oid}", out FileSystemInfo? link) => link.FullName,
            ["pg_tblspc", var oid, _, ..] when source.GetValueOrDefault($"pg_tblspc/{oid}") is { TablespaceLocation: ['/', ..] location } => location,
            _ => dataDir,
        };
        var fileSystems = source.Select(static file => (Path: file.Key, Bytes: file.Value.Size))
            .Concat(local.Select(static file => (Path: file.Key, Bytes: -SizeOf(file.Value))))
            .GroupBy(file => Place(file.Path), static file => file.Bytes)
            .GroupBy(static place => Libc.Identify(place.Key) is { } found ? (found.Major, found.Minor) : default);
        foreach (var places in fileSystems)
        {
            string place = places.First().Key;
            long needed = places.Sum(static sizes => sizes.Sum()), free = new DriveInfo(place).AvailableFreeSpace;
            if (needed > free) return $"the file system of {place} has {free >> 20} MB free, but the leader's files need {needed >> 20} MB more; free up space";
        }
        return null;
    }

    private static long SizeOf(FileSystemInfo? entry) => entry is FileInfo { Exists: true } file ? file.Length : 0;
}
