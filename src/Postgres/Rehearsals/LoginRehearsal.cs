using Npgsql;
using Npgsql.Replication;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>Tries the logins that this member needs when another member becomes the primary. Writes nothing.</summary>
public static class LoginRehearsal
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    /// <summary>Logs in as the WAL receiver would. Returns null if the login works.</summary>
    public static async Task<RehearsalFailure?> OfReplicationAsync(
        NodeName target, PostgresAddress address, PostgresSettings settings, CancellationToken cancellation)
    {
        if (await TryReplicationAsync(address, settings, cancellation) is not { } error) return null;
        if (!IsRejection(error)) return NotChecked(ProblemCodes.ReplicationLogin, $"the replication login at {target} ({address})", error, target);
        return new(ProblemCodes.ReplicationLogin, $"new replication connections from this member to {target} fail ({ErrorText.Of(error)}), "
            + $"so this member cannot start streaming from {target}; {Advice(error, settings.Replication, "replication", target)}", target);
    }

    /// <summary>Whether a new replication login definitely works.</summary>
    public static async Task<bool> AcceptsReplicationAsync(PostgresAddress address, PostgresSettings settings, CancellationToken cancellation) =>
        await TryReplicationAsync(address, settings, cancellation) is null;

    /// <summary>Logs in as pg_rewind would, and checks the privileges. Returns null if both work.</summary>
    public static async Task<RehearsalFailure?> OfRewindAsync(
        NodeName target, PostgresAddress address, PostgresSettings settings, CancellationToken cancellation)
    {
        string? obstacle;
        try
        {
            using QueryTimeout timeout = new(Limit, cancellation);
            await using LocalServer server = LocalServer.ForRewind(address, settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            obstacle = (await LeaderInspection.MissingPrivilegesAsync(connection, timeout.Token)).Advice;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            if (!IsRejection(error)) return NotChecked(ProblemCodes.RewindUnusable, $"the login of pg_rewind at {target} ({address})", error, target);
            string section = settings.Rewind is null ? "superuser" : "rewind";
            obstacle = $"the login is rejected ({ErrorText.Of(error)}); {Advice(error, settings.RewindCredentials, section, target)}";
        }
        return obstacle is null ? null
            : new(ProblemCodes.RewindUnusable, $"pg_rewind would fail on this member with {target} as the primary: {obstacle}", target);
    }

    /// <summary>Whether a server has refused this user for good. A server that is full, starting or stopping has not.</summary>
    internal static bool IsRejection(Exception error) => error is TlsLoginException or PostgresException
    {
        SqlState: ['2', '8', ..] or PostgresErrorCodes.InsufficientPrivilege or PostgresErrorCodes.InvalidCatalogName
            or PostgresErrorCodes.ObjectNotInPrerequisiteState,
    };

    internal static string Advice(Exception rejection, Credentials user, string section, NodeName server) => rejection switch
    {
        TlsLoginException => $"check the certificate and the ssl settings of {server}, and the TLS files and the clock of this machine",
        PostgresException { SqlState: PostgresErrorCodes.InvalidCatalogName or PostgresErrorCodes.ObjectNotInPrerequisiteState } =>
            "make sure that this database exists and has ALLOW_CONNECTIONS, or set postgresql.database",
        _ => $"give the role {user.Username} the password in postgresql.authentication.{section}, LOGIN, its privileges and "
            + $"a VALID UNTIL in the future, or correct pg_hba on {server}",
    };

    internal static RehearsalFailure NotChecked(string code, string subject, Exception error, NodeName? target = null)
    {
        string nextStep = error switch
        {
            PostgresException { SqlState: PostgresErrorCodes.TooManyConnections } =>
                "close connections, or raise max_connections, max_wal_senders or the CONNECTION LIMIT",
            PostgresException => "read the PostgreSQL log of that server",
            _ when target is null => "check the load and the log of PostgreSQL",
            _ => $"if PostgreSQL runs on {target}, check its load, its postgresql.connect_address and the firewall between the members",
        };
        return RehearsalFailure.NotChecked(code, $"{subject} could not be checked ({ErrorText.Of(error)}); {nextStep}", target);
    }

    private static async Task<Exception?> TryReplicationAsync(PostgresAddress address, PostgresSettings settings, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.At(address, settings.Replication, "", null);
            await using var connection = await server.OpenReplicationAsync<PhysicalReplicationConnection>(cancellation);
            return null;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return error;
        }
    }
}
