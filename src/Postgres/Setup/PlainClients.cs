using System.Diagnostics;
using Npgsql;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Setup;

/// <summary>
/// Lists the clients that are connected over TCP without encryption, and whose next login a required TLS would reject. The agents
/// and the members' standbys are left out, because they change to TLS by themselves.
/// </summary>
public static class PlainClients
{
    private const string Sql = """
        SELECT pg_catalog.format('user %s from %s', usename, pg_catalog.host(client_addr))
            || coalesce(', database ' || datname, ', replication') || coalesce(', application ' || nullif(application_name, ''), '')
        FROM pg_catalog.pg_stat_activity JOIN pg_catalog.pg_stat_ssl USING (pid) LEFT JOIN pg_catalog.pg_stat_gssapi USING (pid)
        WHERE client_addr IS NOT NULL AND usename IS NOT NULL AND NOT ssl AND encrypted IS NOT TRUE AND application_name <> 'Patroni.Raft'
            AND NOT (backend_type = 'walsender' AND application_name = ANY (pg_catalog.string_to_array($1, E'\n')))
        GROUP BY 1
        """;

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    /// <summary>An application that connects for each request is visible only for milliseconds, so one look would miss it.</summary>
    private static readonly TimeSpan Watch = TimeSpan.FromSeconds(2), Interval = TimeSpan.FromMilliseconds(1);

    /// <summary>Asks a member's own server. Returns null if it cannot be queried.</summary>
    public static Task<IReadOnlyList<string>?> ReadAsync(PostgresSettings settings, IEnumerable<NodeName> members, CancellationToken cancellation) =>
        ReadAsync(LocalServer.Of(settings, Limit), [.. members.Select(static member => ApplicationNames.Of(member))], cancellation);

    /// <summary>Asks a server that no agent manages yet. Returns null if it cannot be queried.</summary>
    public static Task<IReadOnlyList<string>?> ReadAsync(ClientTarget target, CancellationToken cancellation) =>
        ReadAsync(LocalServer.At(target.Address, target.User, target.Database, Limit), [], cancellation);

    private static async Task<IReadOnlyList<string>?> ReadAsync(LocalServer server, string[] standbys, CancellationToken cancellation)
    {
        await using LocalServer owned = server;
        try
        {
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            await using NpgsqlCommand command = new(Sql, connection);
            // A member's application name contains no line break.
            command.Parameters.Add(new NpgsqlParameter<string> { TypedValue = string.Join('\n', standbys) });
            SortedSet<string> clients = new(StringComparer.Ordinal);
            for (long started = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(started) < Watch; await Task.Delay(Interval, cancellation))
            {
                await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(cancellation);
                while (await reader.ReadAsync(cancellation)) clients.Add(reader.GetString(0));
            }
            return [.. clients];
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return null;
        }
    }
}
