using Npgsql;
using Npgsql.Replication;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// Creates a member's slot before its clone. The upstream's agent creates that slot too, but only when it is at rest.
/// A small clone can end before that, and the next checkpoint would then remove the WAL at which the copy continues.
/// </summary>
internal static class CloneSlot
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    /// <summary>Returns null if the slot exists now, and otherwise the error.</summary>
    public static async Task<string?> ReserveAsync(PostgresAddress holder, PostgresSettings settings, CancellationToken cancellation)
    {
        string name = Slots.NameOf(settings.Name);
        // Usually the slot exists, and an attempt to create it would write an error to the server's log.
        if (await ExistsAsync(holder, name, settings, cancellation)) return null;
        return (await LeaderInspection.AskAsync<bool>(holder, Limit, cancellation, async timeout =>
        {
            await using LocalServer server = LocalServer.At(holder, settings.Replication, "", null);
            await using var connection = await server.OpenReplicationAsync<PhysicalReplicationConnection>(timeout);
            try
            {
                await connection.CreateReplicationSlot(name, reserveWal: true, cancellationToken: timeout.Token);
            }
            catch (PostgresException error) when (error.SqlState == PostgresErrorCodes.DuplicateObject)
            {
                // The upstream's agent was faster.
            }
            return (true, null);
        })).Error;
    }

    private static async Task<bool> ExistsAsync(
        PostgresAddress holder, string name, PostgresSettings settings, CancellationToken cancellation) =>
        (await LeaderInspection.AskAsync<bool>(holder, Limit, cancellation, async timeout =>
        {
            await using LocalServer server = LocalServer.ForRewind(holder, settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            await using NpgsqlCommand command =
                new($"SELECT true FROM pg_catalog.pg_replication_slots WHERE slot_name = {Users.Literal(name)}", connection);
            return (await command.ExecuteScalarAsync(timeout.Token) is true, null);
        })).Answer;
}
