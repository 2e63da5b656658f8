using System.Diagnostics;
using System.Globalization;
using System.Net.Sockets;
using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Setup;

/// <summary>What a running server needs from its machine, and the settings that the production checklist asks about.</summary>
/// <param name="Version">server_version_num.</param>
/// <param name="Settings">The values of a fixed list of parameters.</param>
/// <param name="Extensions">Each extension in use, with one database that has it.</param>
/// <param name="Locales">The operating system locales of the databases and of the lc_* parameters.</param>
/// <param name="UnreadDatabases">The number of databases whose extensions could not be read.</param>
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
    private const string SettingsSql = """
        SELECT name, setting FROM pg_catalog.pg_settings WHERE name IN ('server_version_num', 'shared_preload_libraries',
          'session_preload_libraries', 'local_preload_libraries', 'archive_library', 'dynamic_library_path', 'data_checksums',
          'wal_log_hints', 'fsync', 'full_page_writes', 'archive_mode', 'ssl', 'ssl_cert_file', 'ssl_key_file', 'ssl_ca_file')
        """;

    private const string LocalesSql = """
        SELECT datcollate::text, '' FROM pg_catalog.pg_database UNION SELECT datctype::text, '' FROM pg_catalog.pg_database
        UNION SELECT reset_val, '' FROM pg_catalog.pg_settings WHERE name LIKE 'lc\_%' AND source = 'configuration file' AND reset_val <> ''
        """;

    private const string WeakRulesSql = """
        SELECT line_number::text, '' FROM pg_catalog.pg_hba_file_rules
        WHERE type <> 'local' AND (auth_method = 'trust' OR auth_method = 'password' AND type <> 'hostssl')
          AND address NOT IN ('127.0.0.1', '::1', 'localhost')
        """;

    private static readonly TimeSpan StatementLimit = TimeSpan.FromSeconds(5), DatabasesLimit = TimeSpan.FromSeconds(10);

    /// <summary>Queries the local server as the superuser. Returns the cause if the server cannot be queried.</summary>
    public static async Task<(ServerInventory? Inventory, string? Problem)> ReadAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        try
        {
            Dictionary<string, string>[] results = await QueryAsync(settings, cancellation, SettingsSql, LocalesSql, WeakRulesSql,
                "SELECT datname::text, '' FROM pg_catalog.pg_database WHERE datallowconn",
                "SELECT rolname::text, '' FROM pg_catalog.pg_authid WHERE rolcanlogin AND rolpassword LIKE 'md5%'",
                "SELECT coalesce(datname::text, 'the shared catalogs'), '' FROM pg_catalog.pg_stat_database WHERE checksum_failures > 0",
                $"SELECT line_number::text, '' FROM pg_catalog.pg_hba_file_rules h WHERE {StatusSession.IsUnreadable}");
            (Dictionary<string, string> extensions, int unread) = await ReadExtensionsAsync(settings, results[3].Keys, cancellation);
            int version = int.Parse(results[0]["server_version_num"], CultureInfo.InvariantCulture);
            return (new(version, results[0], extensions, [.. results[1].Keys], unread, [.. results[2].Keys], results[4].Count,
                [.. results[5].Keys], [.. results[6].Keys]), null);
        }
        catch (Exception error) when (IsServerFailure(error))
        {
            return (null, ErrorText.Of(error));
        }
    }

    private static async Task<(Dictionary<string, string> Extensions, int Unread)> ReadExtensionsAsync(
        PostgresSettings settings, IReadOnlyCollection<string> databases, CancellationToken cancellation)
    {
        Dictionary<string, string> extensions = [];
        int unread = databases.Count;
        long started = Stopwatch.GetTimestamp();
        foreach (string database in databases.TakeWhile(_ => Stopwatch.GetElapsedTime(started) < DatabasesLimit))
        {
            try
            {
                Dictionary<string, string>[] found =
                    await QueryAsync(settings with { Database = database }, cancellation, "SELECT extname::text, '' FROM pg_catalog.pg_extension");
                foreach (string name in found[0].Keys) extensions.TryAdd(name, database);
                unread--;
            }
            catch (Exception error) when (IsServerFailure(error))
            {
                // pg_hba.conf may keep the agent out of this database. The count tells the operator.
            }
        }
        return (extensions, unread);
    }

    private static async Task<Dictionary<string, string>[]> QueryAsync(
        PostgresSettings settings, CancellationToken cancellation, params string[] queries)
    {
        await using LocalServer server = LocalServer.Of(settings, StatementLimit);
        await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
        List<Dictionary<string, string>> results = [];
        foreach (string sql in queries)
        {
            await using NpgsqlCommand command = new(sql, connection);
            await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(cancellation);
            results.Add([]);
            while (await reader.ReadAsync(cancellation)) results[^1][reader.GetString(0)] = reader.GetString(1);
        }
        return [.. results];
    }

    private static bool IsServerFailure(Exception error) => error is NpgsqlException or SocketException or IOException or TimeoutException;
}
