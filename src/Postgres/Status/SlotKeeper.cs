using Npgsql;
using Npgsql.Replication;
using NpgsqlTypes;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Takes <c>xmin</c> from a physical slot whose consumer is away, and leaves it the WAL. PostgreSQL has no function for it: a slot that is made anew begins at
/// the last checkpoint. But who streams from a slot may say that it has less than the slot thinks, and a slot can be copied. So another slot is moved back to
/// where this one is, and takes its place.
/// </summary>
internal static class SlotKeeper
{
    private static readonly TimeSpan StreamLimit = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// Does it; null for success, else why not. An agent that is killed in the middle leaves the keeper, which the next plan drops, after it was copied if the
    /// slot is missing.
    /// </summary>
    /// <param name="connection">A session of the superuser.</param>
    /// <param name="replication">The instance for replication connections.</param>
    /// <param name="duty">The slot, with its position as it was seen.</param>
    /// <param name="cancellation">Ends it.</param>
    public static async Task<string?> FreeAsync(NpgsqlConnection connection, LocalServer replication, SlotDuty duty, CancellationToken cancellation)
    {
        const string Keeper = SlotPlan.Keeper;
        Lsn position = duty.Present!.RestartLsn!.Value;
        await DropKeeperAsync();
        await Slots.ExecuteAsync(connection, $"SELECT pg_catalog.pg_create_physical_replication_slot('{Keeper}', true)", cancellation);
        string? problem = await PositionAsync() > position ? await MoveBackAsync(replication, position, PositionAsync, cancellation) : null;
        // Who does not come back to this node needs none of it.
        if (duty.Rule == SlotRule.Away && await PositionAsync() > position)
        {
            await DropKeeperAsync();
            return "cannot release the xmin of this inactive slot, which holds back vacuum: "
                + $"{problem ?? "the slot could not be re-created without losing WAL"}; "
                + "reconnect the slot's consumer, or remove the member or slot if it is no longer needed";
        }
        // Between the two nothing else keeps the WAL: the server does both, whatever becomes of this agent, and nobody ends it in between.
        await Slots.ExecuteAsync(connection,
            $"SELECT pg_catalog.pg_drop_replication_slot('{duty.Name}'), pg_catalog.pg_copy_physical_replication_slot('{Keeper}', '{duty.Name}')",
            CancellationToken.None);
        await DropKeeperAsync();
        return null;

        async Task<Lsn> PositionAsync()
        {
            await using NpgsqlCommand command = new($"SELECT restart_lsn::text FROM pg_catalog.pg_replication_slots WHERE slot_name = '{Keeper}'", connection);
            return Lsn.Parse((string)(await command.ExecuteScalarAsync(cancellation))!);
        }

        // The session that moved it may end a moment later; what is left is dropped by the next plan.
        async Task DropKeeperAsync() => await Slots.ExecuteAsync(connection,
            $"SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM pg_catalog.pg_replication_slots WHERE slot_name = '{Keeper}' AND NOT active",
            cancellation);
    }

    /// <summary>
    /// Streams from the keeper as a standby that has WAL up to a position, says so once, and stays until the slot shows it: the end of the stream is a
    /// cancelled statement, which can overtake what was said before it.
    /// </summary>
    private static async Task<string?> MoveBackAsync(LocalServer replication, Lsn position, Func<Task<Lsn>> slotPosition, CancellationToken cancellation)
    {
        using QueryTimeout limit = new(StreamLimit, cancellation);
        try
        {
            await using var stream = await replication.OpenReplicationAsync<PhysicalReplicationConnection>(limit);
            NpgsqlLogSequenceNumber at = new(position.Value);
            await foreach (XLogDataMessage _ in stream.StartReplication(new PhysicalReplicationSlot(SlotPlan.Keeper), at, limit.Token))
            {
                stream.SetReplicationStatus(at);
                await stream.SendStatusUpdate(limit.Token);
                while (await slotPosition() > position) await Task.Delay(LookInterval, limit.Token);
                break;
            }
            return null;
        }
        catch (Exception e) when (InstanceCommands.IsExpected(e))
        {
            return ErrorText.Of(e);
        }
    }
}
