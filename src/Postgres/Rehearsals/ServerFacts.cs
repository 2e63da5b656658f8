using System.Collections.Immutable;
using System.Globalization;
using Npgsql;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>What a round reads from the local server.</summary>
/// <param name="Major">The major version.</param>
/// <param name="InRecovery">Whether the server is a standby.</param>
/// <param name="NextStart">The values that the checked parameters would have after a restart.</param>
/// <param name="Lists">Names by their kind, as <see cref="ListsSql"/> selects them.</param>
public sealed record ServerFacts(int Major, bool InRecovery, ImmutableSortedDictionary<string, string> NextStart, ILookup<string, string> Lists)
{
    // The last line for a parameter wins. A parameter that has left the files returns to its default.
    // The agent's session has its own synchronous_commit and default_transaction_read_only.
    private const string NextStartSql = """
        SELECT s.name, s.vartype, CASE WHEN s.source = 'command line' OR s.name = 'config_file' THEN s.setting
          ELSE coalesce(f.setting, CASE WHEN s.source = 'configuration file' OR s.name ~ '_(commit|only)$'
            THEN s.boot_val ELSE s.setting END) END
        FROM pg_settings s LEFT JOIN (
          SELECT DISTINCT ON (lower(name)) lower(name) AS name, setting FROM pg_file_settings ORDER BY lower(name), seqno DESC
        ) f USING (name)
        WHERE s.name LIKE 'ssl%' AND s.context = 'sighup' OR s.name LIKE '%preload_libraries' OR s.name IN ('archive_library',
          'dynamic_library_path', 'extension_control_path', 'config_file', 'hba_file', 'unix_socket_directories', 'logging_collector',
          'log_directory', 'log_filename', 'min_wal_size', 'max_wal_size', 'fsync', 'full_page_writes', 'data_checksums',
          'wal_log_hints', 'lc_messages', 'lc_monetary', 'lc_numeric', 'lc_time', 'shared_buffers', 'huge_pages',
          'huge_page_size', 'archive_mode', 'default_transaction_read_only', 'synchronous_commit')
        """;

    // 'database' only tells whether a tour of the other databases is necessary.
    private const string ListsSql = """
        SELECT 'locale', unnest(ARRAY[datcollate::text, datctype::text]) FROM pg_database
        UNION SELECT 'database', '' FROM pg_database WHERE datallowconn AND NOT datistemplate AND datname <> current_database()
        UNION SELECT 'damaged', datname::text FROM pg_database WHERE pg_stat_get_db_checksum_failures(oid) > 0
        UNION SELECT 'damaged', 'the shared catalogs' WHERE pg_stat_get_db_checksum_failures(0) > 0
        UNION SELECT 'extension', extname::text FROM pg_extension
        UNION SELECT 'receiver', setting || '/libpqwalreceiver.so' FROM pg_config
          WHERE name = 'PKGLIBDIR' AND pg_stat_file(setting || '/libpqwalreceiver.so', true) IS NULL
        UNION SELECT 'recovery', '' WHERE pg_is_in_recovery()
        UNION SELECT 'loaded', ceil(extract(epoch FROM pg_conf_load_time()) * 1000)::bigint::text
        """;

    /// <summary>The rules of pg_hba.conf for network clients, without their options. Null if they cannot be read.</summary>
    public string? Rules { get; private init; }

    /// <summary>When the postmaster last read its configuration files.</summary>
    public DateTime LoadedUtc =>
        DateTime.UnixEpoch.AddMilliseconds(long.Parse(Lists["loaded"].Single(), CultureInfo.InvariantCulture));

    /// <summary>The facts as the checks of <c>doctor</c> take them. The parts about authentication are empty.</summary>
    public ServerInventory ToInventory(IReadOnlyDictionary<string, string> extensions)
    {
        IEnumerable<string> configured = NextStart.Where(static one => one is { Key: ['l', 'c', '_', ..], Value: not "" }).Select(static one => one.Value);
        return new(Major * 10_000, NextStart, extensions, [.. Lists["locale"].Union(configured)], 0, [], 0, [.. Lists["damaged"]]);
    }

    internal static async Task<ServerFacts> ReadAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        static string Value(string[] row) => row[1] is "bool" or "enum" && ParameterValue.ParseBool(row[2]) is { } flag ? (flag ? "on" : "off") : row[2];

        List<string[]> parameters = await TextRows.ReadAsync(connection, NextStartSql, cancellation);
        List<string[]> names = await TextRows.ReadAsync(connection,
            $"SELECT kind, {CatalogNames.Bytes("name")} FROM ({ListsSql}) list (kind, name) ORDER BY 1, 2", cancellation);
        ILookup<string, string> lists = names.ToLookup(static row => row[0], static row => row[1]);
        return new(connection.PostgreSqlVersion.Major, lists.Contains("recovery"),
            ServerParameters.Of(parameters.Select(static row => KeyValuePair.Create(row[0], Value(row)))), lists);
    }

    /// <summary>This must be the last query, because Npgsql closes the connection after the error for a missing file.</summary>
    internal async Task<ServerFacts> WithRulesAsync(NpgsqlConnection connection, CancellationToken cancellation) =>
        this with { Rules = await ReadRulesAsync(connection, cancellation) };

    private static async Task<string?> ReadRulesAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        try
        {
            List<string[]> rows = await TextRows.ReadAsync(connection, """
                SELECT concat_ws(' ', type, database, user_name, address, netmask, auth_method)
                FROM pg_hba_file_rules WHERE type <> 'local'
                """, cancellation);
            return string.Join('\n', rows.Select(static row => row[0]));
        }
        catch (PostgresException)
        {
            // The check of the start files reports a missing file.
            return null;
        }
    }
}
