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
/// <param name="isPrimary">Whether the server is the primary.</param>
/// <param name="isSynchronous">Whether the cluster promises to lose no commit.</param>
public sealed class ServerRehearsal(PostgresSettings settings, bool isPrimary, bool isSynchronous)
{
    private const int NamedSubscriptions = 5;
    private const string AllFail = "PostgreSQL runs, but all new logins fail";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    private readonly List<RehearsalFailure> failures = [];

    /// <summary>After the round: the server's answers, or null without them.</summary>
    public ServerFacts? Facts { get; private set; }

    /// <summary>
    /// Whether a login at the local server fails with an internal error (class XX) or a system error (class 58), as it does for every
    /// client when a shared catalog is damaged, or because of a library that every session loads. A timeout, a lack of
    /// connections and a rejected password do not count.
    /// </summary>
    public static async Task<bool> IsLoginBrokenAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.ForPolling(settings, null);
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            return await BrokenLibrary.FindAsync(server, connection, cancellation) is { AffectsAll: true };
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return error is PostgresException refusal && LoginErrors.IsBreakage(refusal.SqlState);
        }
    }

    /// <summary>Runs the round, once.</summary>
    public async Task<ImmutableArray<RehearsalFailure>> RunAsync(CancellationToken cancellation)
    {
        bool isLoggedIn = false;
        try
        {
            using QueryTimeout timeout = new(Limit, cancellation);
            await using LocalServer server = LocalServer.ForCheck(settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            isLoggedIn = true;
            if (await BrokenLibrary.FindAsync(server, connection, timeout.Token) is { } library) Report(library);
            if (isPrimary && isSynchronous)
                CheckSubscriptions(await Subscriptions.ReadAsync(connection, onlyEnabled: true, timeout.Token));
            Facts = await ServerFacts.ReadAsync(connection, timeout.Token);
            if (!Facts.InRecovery) await CheckCapacityAsync(connection, timeout.Token);
            Facts = await Facts.WithRulesAsync(connection, timeout.Token);
        }
        catch (PostgresException error) when (!isLoggedIn && LoginErrors.IsBreakage(error.SqlState))
        {
            bool restartHelps = LoginErrors.IsCuredByRestart(error);
            string advice = restartHelps
                ? "the agents restart such standbys one at a time. Otherwise run 'patroni-raft restart CLUSTER MEMBER', "
                    + "first on the primary. If files in /dev/shm were deleted, also set RemoveIPC=no in logind.conf"
                : "a restart would only end the open sessions. Correct the cause, or run 'patroni-raft reinit CLUSTER "
                    + "MEMBER' for damaged files, after a switchover if this member is the leader";
            failures.Add(new(ProblemCodes.LoginsFail, $"{AllFail} ({ErrorText.Of(error)}); {advice}")
            { RestartHelps = restartHelps });
        }
        catch (NpgsqlException error) when (!isLoggedIn && LoginRehearsal.IsRejection(error))
        {
            Fail(ProblemCodes.RefusesAgent, $"PostgreSQL rejects new connections of the agent ({ErrorText.Of(error)}); "
                + LoginRehearsal.Advice(error, settings.Superuser, "superuser", settings.Name));
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            // No limit of a role or a database applies to a superuser.
            if (isPrimary && error is PostgresException { SqlState: PostgresErrorCodes.TooManyConnections })
                failures.Add(CapacityRehearsal.NoConnections);
            if (!isLoggedIn) failures.Add(LoginRehearsal.NotChecked(ProblemCodes.LoginsFail, "a new login to the local server", error));
            failures.Add(LoginRehearsal.NotChecked(ProblemCodes.StartFiles, "the settings and the files of the next start", error));
        }
        return [.. failures];
    }

    private async Task CheckCapacityAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        if (await CapacityRehearsal.OfConnectionsAsync(connection, cancellation) is { } full) failures.Add(full);
        if (await CapacityRehearsal.OfWraparoundAsync(connection, CapacityRehearsal.OldAge, cancellation) is { } old)
            failures.Add(old);
    }

    private void Report(BrokenLibrary library)
    {
        string cause = $"because of a preloaded library ({ErrorText.Of(library.Error)})";
        if (library.AffectsAll)
        {
            Fail(ProblemCodes.LoginsFail, $"{AllFail} {cause}; {library.Advice}");
            return;
        }
        Fail(ProblemCodes.RefusesAgent, $"new logins of the role {settings.Superuser.Username} to the database "
            + $"{settings.Database} fail {cause}. The agent logs in without it, but backups fail; {library.Advice}");
    }

    private void CheckSubscriptions(List<Subscription> found)
    {
        if (found.Count == 0) return;
        string statements = string.Join("; ", found.Take(NamedSubscriptions)
            .Select(static one => $"in database {one.QuotedDatabase}, run: {one.Correction}"));
        string more = found.Count > NamedSubscriptions ? $"; and {found.Count - NamedSubscriptions} more" : "";
        Fail(ProblemCodes.Subscription, "a subscription commits without waiting for a synchronous standby, so a failover can lose "
            + $"rows that the publisher will not send again; {statements}{more}");
    }

    private void Fail(string code, string message) => failures.Add(new(code, message));
}
