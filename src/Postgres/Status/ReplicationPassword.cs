namespace Patroni.Raft.Postgres.Status;

/// <summary>The choice between the two passwords of the replication user.</summary>
public static class ReplicationPassword
{
    /// <summary>Finds out by a replication login which password the server at an address accepts, and remembers that password.</summary>
    public static async Task ChooseAsync(PostgresAddress address, Credentials user, CancellationToken cancellation)
    {
        await using LocalServer server = LocalServer.At(address, user, "", null);
        await server.ChoosePasswordAsync(replicates: true, cancellation);
    }
}
