using System.Collections.Concurrent;
using Npgsql;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Status;

/// <summary>The result of one attempt to change the role of a proxy.</summary>
/// <param name="Error">Why the attempt failed, or null.</param>
/// <param name="PendingDatabases">The number of databases with which the next attempt continues.</param>
public sealed record PoolerRoleChange(string? Error, int PendingDatabases = 0)
{
    /// <summary>The change is complete.</summary>
    public static PoolerRoleChange Done { get; } = new(Error: null);
}

/// <summary>The role and the function with which PgBouncer looks up the password hashes of the application's roles.</summary>
public static class PoolerRoles
{
    /// <summary>PgBouncer's <c>auth_query</c>.</summary>
    public const string Query = "SELECT * FROM patroni_raft.pooler_login($1)";

    internal const string AcceptsConnections = "datallowconn AND datconnlimit <> -2";

    private const string Group = "patroni_raft_proxies";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    /// <summary>The unfinished registrations. A value is the refusal of a database, and is empty if there is none.</summary>
    private static readonly ConcurrentDictionary<(string DataDir, string Role), DatabaseTour<string>> Tours = [];

    /// <summary>The role of one proxy. A copy of the cluster under another name has other roles.</summary>
    public static string NameOf(string scope, string address) => $"patroni_raft_proxy_{StableHash.Of($"{scope} {address}"):x8}";

    /// <summary>The user of PgBouncer's console that has the second password. PostgreSQL has no such role.</summary>
    public static string SecondNameOf(string role) => $"{role}_2";

    /// <summary>Creates or updates the function and then the role, on the primary.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="role">The role of the proxy.</param>
    /// <param name="password">Its password.</param>
    /// <param name="inAllDatabases">Whether PgBouncer is too old to run its query in one fixed database.</param>
    /// <param name="cancellation">Ends the work.</param>
    /// <param name="skipped">If given, it receives the errors in other databases than the agent's, and the work continues.</param>
    /// <param name="round">The time after which this call begins no further database.</param>
    public static Task<PoolerRoleChange> CreateAsync(
        PostgresSettings settings, string role, string password, bool inAllDatabases, CancellationToken cancellation,
        ICollection<string>? skipped = null, TimeSpan? round = null) =>
        RunAsync(settings, async connection =>
        {
            await Users.EnsureAsync(connection, new() { Username = Group }, "NOLOGIN", cancellation);
            PoolerRoleChange functions = inAllDatabases
                ? await CreateFunctionsAsync(settings, role, round ?? Limit, skipped, cancellation)
                : new(await CreateFunctionAsync(connection, settings, cancellation) is { } refusal ? In(settings.Database, refusal) : null);
            // The running PgBouncer needs its present password until the proxy receives the new one.
            if (functions != PoolerRoleChange.Done) return functions;

            await Users.EnsureAsync(connection, new() { Username = role, Password = password }, "LOGIN", cancellation);
            await Users.ExecuteAsync(connection, $"GRANT {Group} TO {Users.Identifier(role)}", cancellation);
            return PoolerRoleChange.Done;
        }, cancellation);

    /// <summary>Drops the role of a proxy.</summary>
    public static Task<PoolerRoleChange> DropAsync(PostgresSettings settings, string role, CancellationToken cancellation) =>
        RunAsync(settings, async connection =>
        {
            await Users.ExecuteAsync(connection, $"DROP ROLE IF EXISTS {Users.Identifier(role)}", cancellation);
            return PoolerRoleChange.Done;
        }, cancellation);

    /// <summary>Logs in as the role of a proxy, and calls the function as PgBouncer does. Returns the error, or null.</summary>
    public static async Task<string?> TryLookupAsync(PostgresAddress address, Credentials role, string database, CancellationToken cancellation)
    {
        Exception? error = await LookUpAsync(address, role, database, cancellation);
        cancellation.ThrowIfCancellationRequested();
        return error is null ? null : ErrorText.Of(error);
    }

    /// <summary>The same with the exception, which can also be that of the cancellation.</summary>
    internal static async Task<Exception?> LookUpAsync(
        PostgresAddress address, Credentials role, string database, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.ThroughPooler(address, role, database);
            await server.ScalarAsync("SELECT pg_catalog.count(*) FROM patroni_raft.pooler_login('')", cancellation, Limit);
            return null;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return error;
        }
    }

    /// <summary>The condition for the rows of pg_authid that can log in through PgBouncer.</summary>
    internal static string IsClient(PostgresSettings settings) =>
        "rolcanlogin AND NOT rolsuper AND NOT rolreplication AND rolname !~ '^patroni_raft_' "
        + $"AND rolname <> {Users.Literal(settings.RewindCredentials.Username)} AND coalesce(rolvaliduntil > now(), true)";

    private static string In(string database, string error) => $"in the database {database}: {error}";

    private static async Task<PoolerRoleChange> CreateFunctionsAsync(
        PostgresSettings settings, string role, TimeSpan round, ICollection<string>? skipped, CancellationToken cancellation)
    {
        DatabaseTour<string> tour = Tours.GetOrAdd((settings.DataDir, role), _ => new(async (_, connection, stop) =>
        {
            await Users.ExecuteAsync(connection, Users.Silence, stop);
            return await CreateFunctionAsync(connection, settings, stop) ?? "";
        }));
        await tour.CatchUpAsync(DatabaseVisitor.Of(settings, Limit, makesChanges: true), round, cancellation, repeats: false);
        if (tour.Stops.Count(static stop => stop.TriedMs == 0) is > 0 and int pending) return new(null, pending);

        // The next registration visits all databases again, and so repairs a function that was dropped.
        Tours.TryRemove((settings.DataDir, role), out _);
        foreach (TourStop<string> stop in tour.Stops)
        {
            if ((stop.Failure?.Cause ?? stop.Value) is not { Length: > 0 } error) continue;
            if (skipped is null || stop.Database == settings.Database) return new(In(stop.Database, error));
            skipped.Add(In(stop.Database, error));
        }
        return PoolerRoleChange.Done;
    }

    private static async Task<string?> CreateFunctionAsync(
        NpgsqlConnection connection, PostgresSettings settings, CancellationToken cancellation)
    {
        await Users.ExecuteAsync(connection, "CREATE SCHEMA IF NOT EXISTS patroni_raft", cancellation);
        // The owner of the schema could replace the function, and so choose the passwords that PgBouncer accepts.
        await using NpgsqlCommand isTrusted = new(
            "SELECT rolsuper FROM pg_namespace n JOIN pg_roles r ON r.oid = n.nspowner WHERE nspname = 'patroni_raft'", connection);
        if (await isTrusted.ExecuteScalarAsync(cancellation) is not true)
            return "the schema patroni_raft does not belong to a superuser; drop or rename that schema";

        // The last condition matters if default privileges or a broad GRANT let other roles call the function.
        string lookup = $"""
            SELECT rolname::text, rolpassword FROM pg_authid
            WHERE rolname = $1 AND {IsClient(settings)}
              AND pg_has_role(session_user, '{Group}', 'member')
            """;
        string[] statements =
        [
            "BEGIN",
            "CREATE OR REPLACE FUNCTION patroni_raft.pooler_login(text) RETURNS TABLE (username text, password text) "
                + $"LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS {Users.Literal(lookup)}",
            "REVOKE ALL ON FUNCTION patroni_raft.pooler_login(text) FROM PUBLIC",
            $"GRANT EXECUTE ON FUNCTION patroni_raft.pooler_login(text) TO {Group}",
            $"GRANT USAGE ON SCHEMA patroni_raft TO {Group}",
            $"GRANT CONNECT ON DATABASE {Users.Identifier(connection.Database)} TO {Group}",
            "COMMIT",
        ];
        foreach (string statement in statements) await Users.ExecuteAsync(connection, statement, cancellation);
        return null;
    }

    private static async Task<PoolerRoleChange> RunAsync(
        PostgresSettings settings, Func<NpgsqlConnection, Task<PoolerRoleChange>> work, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.Of(settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            await Users.ExecuteAsync(connection, Users.Silence, cancellation);
            await Users.ExecuteAsync(connection, """
                SELECT set_config('password_encryption', 'scram-sha-256', false), set_config('default_transaction_read_only', 'off', false)
                """, cancellation);
            return await work(connection);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return new(ErrorText.Of(error));
        }
    }
}
