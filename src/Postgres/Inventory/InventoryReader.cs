using System.Text;
using Npgsql;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>Takes the inventory of a primary or a standby that runs on this machine.</summary>
public static class InventoryReader
{
    private const string ServerSql = $"""
        SELECT '{InventoryItem.Rule}', concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address, netmask, auth_method),
          array_to_string(options, ' ') FROM pg_hba_file_rules WHERE type IS NOT NULL
        UNION ALL SELECT '{InventoryItem.Slot}', slot_name::text, concat_ws(' ', slot_type, plugin, database) FROM pg_replication_slots WHERE NOT temporary
        UNION ALL SELECT '{InventoryItem.Tablespace}', spcname::text, pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname !~ '^pg_'
        """;

    private const string DatabaseSql = $"""
        SELECT '{InventoryItem.Extension}', extname::text, extversion FROM pg_extension
        UNION ALL SELECT '{InventoryItem.Unlogged}', 'count', count(*)::text FROM pg_class WHERE relkind = 'r' AND relpersistence = 'u' HAVING count(*) > 0
        UNION ALL SELECT '{InventoryItem.Publication}', pubname::text, format('%s tables, insert=%s update=%s delete=%s truncate=%s',
          CASE WHEN puballtables THEN 'all' ELSE (SELECT count(*)::text FROM pg_publication_rel WHERE prpubid = p.oid) END,
          pubinsert, pubupdate, pubdelete, pubtruncate) FROM pg_publication p
        UNION ALL SELECT '{InventoryItem.Subscription}', subname::text, format('%s, %s tables of %s',
          CASE WHEN subenabled THEN 'enabled' ELSE 'disabled' END, (SELECT count(*) FROM pg_subscription_rel WHERE srsubid = s.oid), subpublications)
          FROM pg_subscription s WHERE subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())
        """;

    private static readonly TimeSpan StatementLimit = TimeSpan.FromSeconds(30);

    /// <summary>The parameters that name a file or directory which the operator provides.</summary>
    public static IReadOnlyList<string> FileSettings { get; } =
        ["ssl_cert_file", "ssl_key_file", "ssl_ca_file", "ssl_crl_file", "ssl_crl_dir", "ssl_dh_params_file", "krb_server_keyfile"];

    /// <summary>Reads the agent's server, or returns the cause of the failure. No further database is opened after the limit.</summary>
    public static Task<(InstanceInventory? Inventory, string? Problem)> ReadAsync(
        PostgresSettings settings, TimeSpan databasesLimit, CancellationToken cancellation) =>
        ReadAsync(DatabaseVisitor.Of(settings, StatementLimit), databasesLimit, cancellation);

    /// <summary>The same for a server that has no agent yet.</summary>
    public static Task<(InstanceInventory? Inventory, string? Problem)> ReadAsync(
        ClientTarget target, TimeSpan databasesLimit, CancellationToken cancellation) => ReadAsync(
        new DatabaseVisitor(LocalServer.At(target.Address, target.User, target.Database, null), StatementLimit, new VisitBudget()),
        databasesLimit, cancellation);

    /// <summary>A file of the server, in any encoding. A missing file is empty.</summary>
    internal static async Task<string> FileAsync(NpgsqlConnection connection, string pathSql, CancellationToken cancellation)
    {
        List<string[]> rows = await TextRows.ReadAsync(connection, $"SELECT encode(pg_read_binary_file({pathSql}, 0, 1048576, true), 'hex')", cancellation);
        return Encoding.UTF8.GetString(Convert.FromHexString(rows[0][0]));
    }

    private static async Task<(InstanceInventory?, string?)> ReadAsync(
        DatabaseVisitor visitor, TimeSpan databasesLimit, CancellationToken cancellation)
    {
        try
        {
            InstanceInventory server = await visitor.RunAsync(ReadServerAsync, cancellation);
            if (databasesLimit == TimeSpan.Zero) return (server, null);
            List<Visit<List<string[]>>> visits = await visitor.VisitAsync(DatabaseVisitor.Rows(DatabaseSql),
                static all => all.Where(static one => one.IsOpen), spentMs => spentMs < databasesLimit.TotalMilliseconds, cancellation)
                .ToListAsync(cancellation);
            return (server with
            {
                Items = [.. server.Items, .. visits.SelectMany(static visit => ItemsOf(visit.Value ?? [], visit.Database))],
                UnreadDatabases = [.. visits.Where(static visit => visit.Failure is not null).Select(static visit => visit.Database)],
            }, null);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error) && !cancellation.IsCancellationRequested)
        {
            return (null, VisitFailure.Of(error) is { IsUnfinished: true } failure ? failure.Cause : ErrorText.Of(error));
        }
    }

    private static async Task<InstanceInventory> ReadServerAsync(LocalServer _, NpgsqlConnection connection, CancellationToken cancellation)
    {
        Dictionary<string, ServerSetting> settings = await ServerSetting.ReadAllAsync(connection, cancellation);
        List<InventoryItem> items = [.. ItemsOf(await TextRows.ReadAsync(connection, ServerSql, cancellation), ""), .. Files(settings)];
        items.AddRange((await FileAsync(connection, "current_setting('ident_file')", cancellation)).Split('\n', StringSplitOptions.TrimEntries)
            .Where(static line => line is [not '#', ..]).Select(static line => new InventoryItem(InventoryItem.Mapping, line, "")));
        return new(connection.PostgreSqlVersion.Major, settings, items, []);
    }

    private static IEnumerable<InventoryItem> ItemsOf(List<string[]> rows, string database) =>
        rows.Select(row => new InventoryItem(row[0], row[1], row[2], database));

    /// <summary>One item for each file that exists.</summary>
    private static IEnumerable<InventoryItem> Files(Dictionary<string, ServerSetting> settings) =>
        from name in FileSettings
        let path = settings.GetValueOrDefault(name)?.Value.Replace("FILE:", "", StringComparison.Ordinal) ?? ""
        where path.Length > 0 && Path.Exists(Path.Combine(settings["data_directory"].Value, path))
        select new InventoryItem(InventoryItem.File, name, "");
}
