using System.Collections.Immutable;
using Npgsql;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>One new login to the local server, which reads what the other checks need. Writes nothing.</summary>
/// <param name="settings">The instance.</param>
/// <param name="isSynchronousPrimary">Whether the server is the primary of a cluster that promises to lose no commit.</param>
public sealed class ServerRehearsal(PostgresSettings settings, bool isSynchronousPrimary)
{
    private const int NamedSubscriptions = 5;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    // The worker uses the subscription's value, whatever the server's synchronous_commit is. The default is off.
    private static readonly string SubscriptionsSql = $"""
        SELECT {CatalogNames.Bytes("quote_ident(s.subname)")}, {CatalogNames.Bytes("quote_ident(d.datname)")}
        FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
        WHERE s.subenabled AND lower(s.subsynccommit) IN ('off', 'false', 'no', '0', 'local') ORDER BY d.datname, s.subname
        """;

    private readonly List<RehearsalFailure> failures = [];

    /// <summary>After the round: the server's answers, or null without them.</summary>
    public ServerFacts? Facts { get; private set; }

    /// <summary>Whether a login ended in an internal error (class XX) or a system error (class 58), which every client gets.</summary>
    public static bool IsBreakage(string sqlState) => sqlState is ['X', 'X', ..] or ['5', '8', ..];

    /// <summary>Runs the round, once.</summary>
    public async Task<ImmutableArray<RehearsalFailure>> RunAsync(CancellationToken cancellation)
    {
        bool isLoggedIn = false;
        try
        {
            using QueryTimeout timeout = new(Limit, cancellation);
            await using LocalServer server = LocalServer.Of(settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            isLoggedIn = true;
            if (isSynchronousPrimary) CheckSubscriptions(await InventoryReader.RowsAsync(connection, SubscriptionsSql, timeout.Token));
            Facts = await ServerFacts.ReadAsync(connection, timeout.Token);
        }
        catch (PostgresException error) when (!isLoggedIn && IsBreakage(error.SqlState))
        {
            Fail(ProblemCodes.LoginsFail, $"PostgreSQL runs, but all new logins fail ({ErrorText.Of(error)}); if the agent does not "
                + "restart it, run 'patroni-raft restart CLUSTER MEMBER', first on the primary. If files in /dev/shm were deleted, "
                + "also set RemoveIPC=no in logind.conf");
        }
        catch (NpgsqlException error) when (!isLoggedIn && LoginRehearsal.IsRejection(error))
        {
            Fail(ProblemCodes.RefusesAgent, $"PostgreSQL rejects new connections of the agent ({ErrorText.Of(error)}); "
                + LoginRehearsal.Advice(error, settings.Superuser, "superuser", settings.Name));
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            if (!isLoggedIn) failures.Add(LoginRehearsal.NotChecked(ProblemCodes.LoginsFail, "a new login to the local server", error));
            failures.Add(LoginRehearsal.NotChecked(ProblemCodes.StartFiles, "the settings and the files of the next start", error));
        }
        return [.. failures];
    }

    private void CheckSubscriptions(List<string[]> rows)
    {
        if (rows.Count == 0) return;
        string statements = string.Join("; ", rows.Take(NamedSubscriptions)
            .Select(static row => $"in database {row[1]}, run: ALTER SUBSCRIPTION {row[0]} SET (synchronous_commit = on)"));
        string more = rows.Count > NamedSubscriptions ? $"; and {rows.Count - NamedSubscriptions} more" : "";
        Fail(ProblemCodes.Subscription, "a subscription commits without waiting for a synchronous standby, so a failover can lose "
            + $"rows that the publisher will not send again; {statements}{more}");
    }

    private void Fail(string code, string message) => failures.Add(new(code, message));
}
