using System.Collections.Immutable;
using System.Globalization;
using Npgsql;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// What a standby asks its primary about logical slots, where PostgreSQL does not copy them. It logs in as pg_rewind does, whose user may
/// read the files.
/// </summary>
public static class PrimarySlots
{
    private const string Primary = "NOT pg_catalog.pg_is_in_recovery()";

    /// <summary>Reads logical slots. Those that are not there as the configuration has them, or keep no WAL any more, are left out.</summary>
    /// <param name="primary">Where.</param>
    /// <param name="settings">The standby.</param>
    /// <param name="feeds">The slots.</param>
    /// <param name="limit">How long it may take.</param>
    /// <param name="cancellation">Ends it.</param>
    /// <returns>The slots, or null and why there are none.</returns>
    public static async Task<(IReadOnlyList<SlotFile>? Slots, string? Error)> ReadAsync(
        PostgresAddress primary, PostgresSettings settings, IEnumerable<PermanentSlot> feeds, TimeSpan limit, CancellationToken cancellation) =>
        await LeaderInspection.AskAsync(primary, limit, cancellation, async timeout =>
    {
        await using LocalServer server = LocalServer.ForRewind(primary, settings, limit);
        await using NpgsqlConnection connection = await server.OpenAsync(timeout);
        string wanted = string.Join(", ",
            feeds.Select(static feed => $"({Users.Literal(feed.Name)}, {Users.Literal(feed.Plugin)}, {Users.Literal(feed.Database)})"));
        await using NpgsqlCommand command = new($"""
            SELECT slot_name::text, restart_lsn::text, pg_catalog.pg_read_binary_file('pg_replslot/' || slot_name || '/state'),
              {(connection.PostgreSqlVersion.Major >= FeedCopies.CopyingMajor ? "synced" : "false")}
            FROM pg_catalog.pg_replication_slots WHERE {Primary} AND restart_lsn IS NOT NULL AND (slot_name::text, plugin::text, database::text) IN ({wanted})
            """, connection);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(timeout.Token);
        List<SlotFile> found = [];
        while (await reader.ReadAsync(timeout.Token))
        {
            SlotFile slot = new(reader.GetString(0), Lsn.Parse(reader.GetString(1)), (byte[])reader[2]);
            if (reader.GetBoolean(3) && !SlotState.TryClearSynced(slot.State))
                return (null, $"the state file of slot {slot.Name} has an unknown format; remove this member's replicatefrom tag, so that PostgreSQL copies the slot");
            found.Add(slot);
        }
        return ((IReadOnlyList<SlotFile>?)found, (string?)null);
    });

    /// <summary>Reads of which transaction on the primary keeps rows of its system catalogs for a standby, and for logical slots.</summary>
    /// <param name="primary">Where.</param>
    /// <param name="settings">The standby.</param>
    /// <param name="names">The standby's physical slot and the logical slots.</param>
    /// <param name="isRelay">Whether the server is a standby on the way to the primary instead.</param>
    /// <param name="limit">How long it may take.</param>
    /// <param name="cancellation">Ends it.</param>
    /// <returns>What is kept by slot, without those for which nothing is; or null and why.</returns>
    public static async Task<(ImmutableSortedDictionary<string, CatalogHorizon>? Horizons, string? Error)> ReadHorizonsAsync(
        PostgresAddress primary, PostgresSettings settings, IEnumerable<string> names, bool isRelay, TimeSpan limit, CancellationToken cancellation) =>
        await LeaderInspection.AskAsync(primary, limit, cancellation, async timeout =>
    {
        await using LocalServer server = LocalServer.ForRewind(primary, settings, limit);
        await using NpgsqlConnection connection = await server.OpenAsync(timeout);
        await using NpgsqlCommand command = new($"""
            SELECT slot_name::text, catalog_xmin::text, coalesce(confirmed_flush_lsn, '0/0')::text FROM pg_catalog.pg_replication_slots
            WHERE {(isRelay ? "NOT " : "")}{Primary} AND catalog_xmin IS NOT NULL AND slot_name IN ({string.Join(", ", names.Select(Users.Literal))})
            """, connection);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(timeout.Token);
        var found = ImmutableSortedDictionary.CreateBuilder<string, CatalogHorizon>(StringComparer.Ordinal);
        while (await reader.ReadAsync(timeout.Token))
            found[reader.GetString(0)] = new(uint.Parse(reader.GetString(1), CultureInfo.InvariantCulture), Lsn.Parse(reader.GetString(2)));
        return ((ImmutableSortedDictionary<string, CatalogHorizon>?)found.ToImmutable(), (string?)null);
    });

    /// <summary>Whether a standby has the WAL from which a slot is read, as far as the first file tells.</summary>
    /// <param name="settings">The standby.</param>
    /// <param name="slot">The slot.</param>
    /// <param name="segmentBytes">Size of a WAL file.</param>
    public static bool HasWalOf(PostgresSettings settings, SlotFile slot, int segmentBytes)
    {
        // On whichever timeline.
        string segment = Divergence.SegmentName(default, slot.RestartLsn, segmentBytes)[8..];
        return Directory.EnumerateFiles(Path.Combine(settings.DataDir, "pg_wal"), "????????" + segment).Any();
    }
}
