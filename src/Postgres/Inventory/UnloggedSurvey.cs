using Npgsql;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>
/// The unlogged tables of a server. PostgreSQL empties them when it starts as a standby, and a standby has no rows.
/// </summary>
/// <param name="Tables">Each table as <c>database.schema.table</c>.</param>
/// <param name="Unread">The databases that have unlogged relations, but could not be read.</param>
public sealed record UnloggedSurvey(IReadOnlyList<string> Tables, IReadOnlyList<string> Unread)
{
    /// <summary>For all databases together. The CLI waits 5 s for the answer.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(3);

    private static readonly string DatabasesSql =
        $"SELECT oid::text, {CatalogNames.Bytes("datname::text")} FROM pg_database ORDER BY 2";

    private static readonly string TablesSql = $"""
        SELECT {CatalogNames.Bytes("format('%I.%I.%I', current_database(), n.nspname, c.relname)")}
        FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE c.relkind = 'r' AND c.relpersistence = 'u' ORDER BY 1
        """;

    /// <summary>Asks the running server. Only the databases with unlogged relations cost a login.</summary>
    /// <exception cref="IOException">The data directory cannot be listed.</exception>
    public static async Task<UnloggedSurvey> ReadAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        string[] oids = [.. UnloggedTables.DatabasesIn(settings.DataDir).Distinct()];
        if (oids.Length == 0) return new([], []);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(Limit);
        if (await TryReadAsync(settings, DatabasesSql, limit.Token) is not { } databases)
            return new([], [.. oids.Select(static oid => $"OID {oid}")]);
        List<string> tables = [], unread = [];
        foreach (string database in databases.Where(row => oids.Contains(row[0])).Select(static row => row[1]))
        {
            if (await TryReadAsync(settings with { Database = database }, TablesSql, limit.Token) is { } rows)
                tables.AddRange(rows.Select(static row => row[0]));
            else unread.Add(database);
        }
        return new(tables, unread);
    }

    private static async Task<List<string[]>?> TryReadAsync(PostgresSettings settings, string sql, CancellationToken limit)
    {
        try
        {
            await using LocalServer server = LocalServer.ForVisit(settings, settings.Database, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(limit);
            return await InventoryReader.RowsAsync(connection, sql, limit);
        }
        catch (Exception error) when (error is OperationCanceledException || InstanceCommands.IsExpected(error))
        {
            return null;
        }
    }
}
