using System.Net.Sockets;
using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Setup;

/// <summary>Gives the agent its roles in a server that <c>init --adopt</c> takes over.</summary>
/// <param name="target">A superuser's connection to that server.</param>
public sealed class AdoptedRoles(ClientTarget target)
{
    private const string OwnPrefix = "patroni_raft_";

    /// <summary>
    /// Chooses the names of the superuser, the replication role and the rewind role. Applications may use the passwords of
    /// existing roles, so the agent gets its own role wherever the usual name is taken.
    /// </summary>
    /// <exception cref="IOException">The server cannot be queried.</exception>
    public Task<(string Superuser, string Replication, string Rewind)> ChooseAsync(
        string replication, string rewind, CancellationToken cancellation) => WithServerAsync(async server =>
    {
        async Task<string> FreeAsync(string name, string kind, string condition = "true") =>
            await server.ScalarAsync($"SELECT 'taken' FROM pg_catalog.pg_authid WHERE rolname = {Users.Literal(name)} AND {condition}", cancellation) is null
                ? name
                : OwnPrefix + kind;

        return (await FreeAsync(target.User.Username, "superuser", "rolpassword IS NOT NULL"),
            await FreeAsync(replication, "replication"), await FreeAsync(rewind, "rewind"));
    });

    /// <summary>Creates the roles of a configuration with SCRAM passwords. Can be repeated.</summary>
    /// <exception cref="IOException">The server refuses or cannot be reached.</exception>
    public Task CreateAsync(PostgresSettings settings, CancellationToken cancellation) => WithServerAsync(async server =>
    {
        await Users.CreateAsync(server, settings, cancellation);
        await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
        return await Users.RenewAsync(connection, settings, cancellation);
    });

    private async Task<T> WithServerAsync<T>(Func<LocalServer, Task<T>> work)
    {
        await using LocalServer server = LocalServer.At(target.Address, target.User, target.Database, TimeSpan.FromSeconds(30));
        try
        {
            return await work(server);
        }
        catch (Exception error) when (error is NpgsqlException or SocketException or TimeoutException)
        {
            throw new IOException($"cannot prepare the agent's roles in PostgreSQL: {ErrorText.Of(error)}", error);
        }
    }
}
