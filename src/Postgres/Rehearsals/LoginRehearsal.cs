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

    /// <summary>Logs in as the WAL receiver would. Returns null if the login works or could not be checked.</summary>
    public static async Task<RehearsalFailure?> OfReplicationAsync(
        NodeName target, PostgresAddress address, PostgresSettings settings, CancellationToken cancellation) =>
        await TryReplicationAsync(address, settings, cancellation) is PostgresException refusal && IsRejection(refusal)
            ? new(ProblemCodes.ReplicationLogin, $"{target} rejects new replication connections from this member ({ErrorText.Of(refusal)}), "
                + $"so this member cannot start streaming from {target}; {Advice(settings.Replication, "replication", target)}", target)
            : null;

    /// <summary>Whether a new replication login definitely works.</summary>
    public static async Task<bool> AcceptsReplicationAsync(PostgresAddress address, PostgresSettings settings, CancellationToken cancellation) =>
        await TryReplicationAsync(address, settings, cancellation) is null;

    /// <summary>Logs in as pg_rewind would, and checks the privileges. Returns null if both work or could not be checked.</summary>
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
            string section = settings.Rewind is null ? "superuser" : "rewind";
            obstacle = error is PostgresException refusal && IsRejection(refusal)
                ? $"the login is rejected ({ErrorText.Of(refusal)}); {Advice(settings.RewindCredentials, section, target)}"
                : null;
        }
        return obstacle is null ? null
            : new(ProblemCodes.RewindUnusable, $"pg_rewind would fail on this member with {target} as the primary: {obstacle}", target);
    }

    /// <summary>Whether a server has refused this user for good. A server that is full, starting or stopping has not.</summary>
    internal static bool IsRejection(PostgresException error) =>
        error.SqlState is ['2', '8', ..] or PostgresErrorCodes.InsufficientPrivilege or PostgresErrorCodes.InvalidCatalogName;

    internal static string Advice(Credentials user, string section, NodeName server) =>
        $"give the role {user.Username} the password in postgresql.authentication.{section} and its privileges, "
            + $"or correct pg_hba on {server}";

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
