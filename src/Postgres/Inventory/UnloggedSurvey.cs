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
        List<string> tables = [], unread = [.. oids.Select(static oid => $"OID {oid}")];
        try
        {
            await foreach (Visit<List<string[]>> visit in DatabaseVisitor.Of(settings, Limit)
                .VisitAsync(DatabaseVisitor.Rows(TablesSql), Choose, static _ => true, limit.Token))
            {
                if (visit.Failure is not null) continue;
                tables.AddRange(visit.Value!.Select(static row => row[0]));
                unread.Remove(visit.Database);
            }
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            // The remaining databases stay unread.
        }
        return new(tables, unread);

        IEnumerable<ListedDatabase> Choose(List<ListedDatabase> all)
        {
            ListedDatabase[] chosen = [.. all.Where(one => oids.Contains(one.Oid))];
            unread = [.. chosen.Select(static one => one.Name)];
            return chosen;
        }
    }
}
