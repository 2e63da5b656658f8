using Npgsql;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>A logical replication subscription. Both names are quoted for SQL where necessary.</summary>
/// <param name="Name">The subscription.</param>
/// <param name="QuotedDatabase">Its database.</param>
/// <param name="Database">Its database, for a login.</param>
public sealed record Subscription(string Name, string QuotedDatabase, string Database)
{
    /// <summary>
    /// Makes the subscription's workers wait for the synchronous standbys, from their next transaction on.
    /// </summary>
    public string Correction => $"ALTER SUBSCRIPTION {Name} SET (synchronous_commit = on)";
}

/// <summary>
/// The subscriptions that commit without waiting for a synchronous standby. A worker uses the subscription's value
/// of <c>synchronous_commit</c> instead of the server's, and the default is off.
/// </summary>
public static class Subscriptions
{
    private static readonly string NotWaitingSql = $"""
        SELECT {CatalogNames.Bytes("quote_ident(s.subname)")}, {CatalogNames.Bytes("quote_ident(d.datname)")},
          {CatalogNames.Bytes("d.datname::text")}, s.subenabled::text
        FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
        WHERE lower(s.subsynccommit) IN ('off', 'false', 'no', '0', 'local') ORDER BY d.datname, s.subname
        """;

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Finds them on the local server, including the disabled ones. Empty if the server does not answer.
    /// </summary>
    public static async Task<IReadOnlyList<Subscription>> FindAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        try
        {
            using QueryTimeout timeout = new(Limit, cancellation);
            await using LocalServer server = LocalServer.ForCheck(settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            return await ReadAsync(connection, onlyEnabled: false, timeout.Token);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return [];
        }
    }

    /// <summary>Runs <see cref="Subscription.Correction"/>. Returns the error, or null.</summary>
    public static async Task<string?> CorrectAsync(
        PostgresSettings settings, Subscription subscription, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.Of(settings, Limit).Visiting(settings, subscription.Database);
            await server.ScalarAsync(subscription.Correction, cancellation, Limit);
            return null;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return ErrorText.Of(error);
        }
    }

    internal static async Task<List<Subscription>> ReadAsync(
        NpgsqlConnection connection, bool onlyEnabled, CancellationToken cancellation) =>
    [
        .. from row in await TextRows.ReadAsync(connection, NotWaitingSql, cancellation)
           where !onlyEnabled || row[3] == "true"
           select new Subscription(row[0], row[1], row[2]),
    ];
}
