using System.Globalization;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>GET /slots</c> (ours): the replication slots of this node, whose each is, and how much WAL it keeps.</summary>
internal static class SlotsDocument
{
    public static SlotsResponse Build(NodeSnapshot snapshot) => new(
        snapshot.Self.Value,
        snapshot.Report.Role == PostgresRole.Primary ? "primary" : "replica",
        [.. snapshot.Slots.Where(static duty => duty.Present is not null).Select(duty => Slot(snapshot, duty, duty.Present!))]);

    /// <summary>Bytes of WAL from where a slot keeps it to the end of the node's WAL; 0 for one that keeps none.</summary>
    public static long RetainedBytes(NodeSnapshot snapshot, ReplicationSlot slot) =>
        slot.KeptFrom is { } from ? Lsn.Lag(from, snapshot.Postgres?.ReachedLsn ?? snapshot.StoredWalEnd) : 0;

    private static SlotInfo Slot(NodeSnapshot snapshot, SlotDuty duty, ReplicationSlot slot) => new(
        Name: slot.Name,
        Type: slot.IsPhysical ? "physical" : "logical",
        Owner: duty.Owner.ToString().ToLowerInvariant(),
        Member: duty.Member?.Value,
        Ready: duty.Owner == SlotOwner.Permanent ? duty.IsReady : null,
        Active: slot.Active,
        RetainedBytes: RetainedBytes(snapshot, slot),
        RestartLsn: slot.RestartLsn?.ToString(),
        ConfirmedFlushLsn: slot.IsPhysical ? null : new(slot.ConfirmedFlushLsn?.ToString()),
        Database: slot.IsPhysical ? null : new(slot.Database),
        Plugin: slot.IsPhysical ? null : new(slot.Plugin),
        Failover: slot.IsPhysical ? null : slot.IsFailover,
        Synced: slot.IsPhysical ? null : slot.IsSynced,
        WalStatus: slot.WalStatus,
        SafeWalSize: slot.SafeWalBytes,
        Xmin: slot.Xmin?.ToString(CultureInfo.InvariantCulture),
        CatalogXmin: slot.CatalogXmin?.ToString(CultureInfo.InvariantCulture),
        InactiveSince: slot.InactiveSinceUnixMs is { } since ? PythonTime.IsoFormat(since) : null,
        InvalidationReason: slot.InvalidationReason,
        Note: duty.Reason);
}
