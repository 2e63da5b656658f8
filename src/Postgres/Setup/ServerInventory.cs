using System.Collections.Concurrent;
using System.Globalization;
using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Setup;

/// <summary>What a running server needs from its machine, and the settings that the production checklist asks about.</summary>
/// <param name="Version">server_version_num.</param>
/// <param name="Settings">The values of a fixed list of parameters.</param>
/// <param name="Extensions">Each extension in use, with one database that has it.</param>
/// <param name="Locales">The operating system locales of the databases and of the lc_* parameters.</param>
/// <param name="UnreadDatabases">The number of databases whose extensions were not checked.</param>
/// <param name="WeakRules">Line numbers of pg_hba.conf that admit other hosts with trust or with a clear text password.</param>
/// <param name="Md5Roles">The number of roles whose password is stored as an MD5 hash.</param>
/// <param name="DamagedDatabases">The databases in which this server has counted checksum failures.</param>
/// <param name="InvalidRules">Line numbers of pg_hba.conf that PostgreSQL cannot load.</param>
public sealed record ServerInventory(
    int Version,
    IReadOnlyDictionary<string, string> Settings,
    IReadOnlyDictionary<string, string> Extensions,
    IReadOnlyList<string> Locales,
    int UnreadDatabases,
    IReadOnlyList<string> WeakRules,
    int Md5Roles,
    IReadOnlyList<string>? DamagedDatabases = null,
    IReadOnlyList<string>? InvalidRules = null)
{
    /// <summary>How long the extensions of a database count as checked when a later command has no time for it.</summary>
    private const long ValidMs = 600_000;

    private const string SettingsSql = """
        SELECT name, setting FROM pg_catalog.pg_settings WHERE name IN ('server_version_num', 'shared_preload_libraries',
          'session_preload_libraries', 'local_preload_libraries', 'archive_library', 'dynamic_library_path', 'data_checksums',
          'wal_log_hints', 'fsync', 'full_page_writes', 'archive_mode', 'ssl', 'ssl_cert_file', 'ssl_key_file', 'ssl_ca_file')
        """;

    private const string LocalesSql = """
        SELECT datcollate::text FROM pg_catalog.pg_database UNION SELECT datctype::text FROM pg_catalog.pg_database
        UNION SELECT reset_val FROM pg_catalog.pg_settings WHERE name LIKE 'lc\_%' AND source = 'configuration file' AND reset_val <> ''
        """;

    private const string WeakRulesSql = """
        SELECT line_number::text FROM pg_catalog.pg_hba_file_rules
        WHERE type <> 'local' AND (auth_method = 'trust' OR auth_method = 'password' AND type <> 'hostssl')
          AND address NOT IN ('127.0.0.1', '::1', 'localhost')
        """;

    private static readonly TimeSpan StatementLimit = TimeSpan.FromSeconds(5), DatabasesLimit = TimeSpan.FromSeconds(10);

    /// <summary>One tour for each data directory. A repeated command continues where the time of the last one ended.</summary>
    private static readonly ConcurrentDictionary<string, DatabaseTour<List<string[]>>> Tours = [];

    /// <summary>Queries the local server as the superuser. Returns the cause if the server cannot be queried.</summary>
    public static Task<(ServerInventory? Inventory, VisitFailure? Problem)> ReadAsync(
        PostgresSettings settings, CancellationToken cancellation) => ReadAsync(settings, DatabasesLimit, cancellation);

    internal static async Task<(ServerInventory? Inventory, VisitFailure? Problem)> ReadAsync(
        PostgresSettings settings, TimeSpan databasesLimit, CancellationToken cancellation)
    {
        var visitor = DatabaseVisitor.Of(settings, StatementLimit);
        DatabaseTour<List<string[]>> tour =
            Tours.GetOrAdd(settings.DataDir, static _ => new(DatabaseVisitor.Rows("SELECT extname::text FROM pg_extension")));
        try
        {
            ServerInventory server = await visitor.RunAsync(ReadServerAsync, cancellation);
            await tour.CatchUpAsync(visitor, databasesLimit, cancellation);
            TourStop<List<string[]>>[] all = [.. tour.Stops],
                read = [.. all.Where(static stop => stop is { Value: not null, Failure: null } && BootClock.NowMs - stop.TriedMs < ValidMs)];
            Dictionary<string, string> extensions = [];
            foreach (TourStop<List<string[]>> stop in read)
                foreach (string[] row in stop.Value!) extensions.TryAdd(row[0], stop.Database);
            return (server with { Extensions = extensions, UnreadDatabases = all.Length - read.Length }, null);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error) && !cancellation.IsCancellationRequested)
        {
            return (null, VisitFailure.Of(error));
        }
    }

    private static async Task<ServerInventory> ReadServerAsync(LocalServer _, NpgsqlConnection connection, CancellationToken cancellation)
    {
        async Task<string[]> ListAsync(string sql) => [.. (await TextRows.ReadAsync(connection, sql, cancellation)).Select(static row => row[0])];

        Dictionary<string, string> settings =
            (await TextRows.ReadAsync(connection, SettingsSql, cancellation)).ToDictionary(static row => row[0], static row => row[1]);
        return new(int.Parse(settings["server_version_num"], CultureInfo.InvariantCulture), settings, new Dictionary<string, string>(),
            await ListAsync(LocalesSql), 0, await ListAsync(WeakRulesSql),
            (await ListAsync("SELECT rolname::text FROM pg_authid WHERE rolcanlogin AND rolpassword LIKE 'md5%'")).Length,
            await ListAsync("SELECT coalesce(datname::text, 'the shared catalogs') FROM pg_stat_database WHERE checksum_failures > 0"),
            await ListAsync($"SELECT line_number::text FROM pg_hba_file_rules h WHERE {StatusSession.IsUnreadable}"));
    }
}
