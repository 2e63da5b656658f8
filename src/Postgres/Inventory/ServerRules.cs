using Npgsql;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>Reads the network rules of pg_hba.conf from the local server, which expands the included files.</summary>
public static class ServerRules
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    // The view has no quotes, so a name that needs them is quoted again.
    private const string Sql = """
        SELECT concat_ws(' ', type, names[1], names[2], address, netmask,
          CASE auth_method WHEN 'trust' THEN 'trust' ELSE 'reject' END)
        FROM pg_hba_file_rules, LATERAL (
          SELECT ARRAY(
            SELECT (SELECT string_agg(CASE WHEN name ~ '[\s#,"]' THEN quote_ident(name) ELSE name END, ',')
              FROM unnest(list) name)
            FROM (VALUES (1, database), (2, user_name)) field (place, list) ORDER BY place)) quoted (names)
        WHERE type <> 'local' AND error IS NULL
        """;

    /// <summary>
    /// The rules without their options, and with <c>reject</c> for every method but <c>trust</c>. Without an
    /// answer, the result has only the failure.
    /// </summary>
    public static async Task<(HbaRules? Rules, VisitFailure? Failure)> ReadAsync(
        PostgresSettings settings, CancellationToken cancellation)
    {
        try
        {
            using QueryTimeout timeout = new(Limit, cancellation);
            await using LocalServer server = LocalServer.ForCheck(settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            List<string[]> rows = await TextRows.ReadAsync(connection, Sql, timeout.Token);
            return (HbaRules.Parse(rows.Select(static row => row[0])), null);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return (null, VisitFailure.Of(error));
        }
    }
}
