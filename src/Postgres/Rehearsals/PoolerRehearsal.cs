using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>Does what PgBouncer does for the login of an application: the proxy's role calls the lookup function on the primary.</summary>
/// <param name="pooler">PgBouncer.</param>
/// <param name="haproxy">
/// The HAProxy behind it, to log in there first, or null. PgBouncer hides the server's errors, repeats a rejected login
/// twice a second, and may still have a server connection from before a change of pg_hba.
/// </param>
/// <param name="database">The database that has the function.</param>
public sealed class PoolerRehearsal(PostgresAddress pooler, PostgresAddress? haproxy, string database)
{
    private const string Console = "pgbouncer";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The cause and the next step, or null. While a proxy has yet to follow a change of the Raft password or the CA, the
    /// agent's login fails although applications work. That is no result, and the rehearsal of the console reports it.
    /// </summary>
    public async Task<string?> WhyNoLoginAsync(Credentials role, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(Limit);
        foreach (string password in new[] { role.Password, role.SecondPassword }.OfType<string>())
        {
            Credentials login = role with { Password = password, SecondPassword = null };
            if (await TryAsync(login, limit.Token) is not { } cause) return null;
            if (!await IsUnknownAsync(login, limit.Token)) return $"no login passes PgBouncer at {pooler}, because {cause}";
        }
        return null;
    }

    private async Task<string?> TryAsync(Credentials login, CancellationToken cancellation)
    {
        // Other errors at HAProxy say nothing about PgBouncer, which can have other TLS settings.
        if (haproxy is { } direct && await PoolerRoles.LookUpAsync(direct, login, database, cancellation) is PostgresException refusal)
            return $"the primary refuses its role ({ErrorText.Of(refusal)}); {Advice(refusal, login.Username)}";
        return await PoolerRoles.LookUpAsync(pooler, login, database, cancellation) switch
        {
            null => null,
            OperationCanceledException => $"it does not answer within {Limit.TotalSeconds} s; read its log, or restart it",
            var error => $"it fails ({ErrorText.Of(error)}); start PgBouncer, or read its log",
        };
    }

    private string Advice(PostgresException refusal, string role) => refusal.SqlState switch
    {
        PostgresErrorCodes.InvalidAuthorizationSpecification =>
            $"pg_hba must admit the role {role} to the database {database} from the proxy, and the role needs LOGIN",
        PostgresErrorCodes.TooManyConnections => "end sessions, or raise max_connections or the CONNECTION LIMIT",
        PostgresErrorCodes.InvalidCatalogName or PostgresErrorCodes.ObjectNotInPrerequisiteState =>
            $"make sure that the database {database} exists and has ALLOW_CONNECTIONS",
        _ => ProxyRules.Repair,
    };

    /// <summary>Whether PgBouncer itself rejects the login. Its console needs no server, and is not subject to max_client_conn.</summary>
    private async Task<bool> IsUnknownAsync(Credentials login, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.ThroughPooler(pooler, login, Console);
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            return false;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return error is PostgresException or TlsLoginException;
        }
    }
}
