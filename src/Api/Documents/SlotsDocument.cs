using System.Globalization;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>GET /slots</c> (ours): the replication slots of this node, whose each is, and how much WAL it keeps.</summary>
internal static class SlotsDocument
{
    public static void Write(PythonJsonWriter writer, NodeSnapshot snapshot)
    {
        writer.BeginObject();
        writer.Key("name").Text(snapshot.Self.Value);
        writer.Key("role").Text(snapshot.Report.Role == PostgresRole.Primary ? "primary" : "replica");
        writer.Key("slots").BeginArray();
        foreach (SlotDuty duty in snapshot.Slots)
            if (duty.Present is { } slot) Write(writer, snapshot, duty, slot);
        writer.EndArray();
        writer.EndObject();
    }

    /// <summary>Bytes of WAL from where a slot keeps it to the end of the node's WAL; 0 for one that keeps none.</summary>
    public static long RetainedBytes(NodeSnapshot snapshot, ReplicationSlot slot) =>
        snapshot.Postgres is { } postgres && slot.KeptFrom is { } from ? Lsn.Lag(from, postgres.ReachedLsn) : 0;

    private static void Write(PythonJsonWriter writer, NodeSnapshot snapshot, SlotDuty duty, ReplicationSlot slot)
    {
        writer.BeginObject();
        writer.Key("name").Text(slot.Name);
        writer.Key("type").Text(slot.IsPhysical ? "physical" : "logical");
        writer.Key("owner").Text(duty.Owner.ToString().ToLowerInvariant());
        if (duty.Member is { } member) writer.Key("member").Text(member.Value);
        if (duty.Owner == SlotOwner.Permanent) writer.Key("ready").Boolean(duty.IsReady);
        writer.Key("active").Boolean(slot.Active);
        writer.Key("retained_bytes").Number(RetainedBytes(snapshot, slot));
        writer.Key("restart_lsn").Text(slot.RestartLsn?.ToString());
        if (!slot.IsPhysical)
        {
            writer.Key("confirmed_flush_lsn").Text(slot.ConfirmedFlushLsn?.ToString());
            writer.Key("database").Text(slot.Database);
            writer.Key("plugin").Text(slot.Plugin);
            writer.Key("failover").Boolean(slot.IsFailover);
            writer.Key("synced").Boolean(slot.IsSynced);
        }
        writer.Key("wal_status").Text(slot.WalStatus);
        if (slot.SafeWalBytes is { } safe) writer.Key("safe_wal_size").Number(safe);
        if (slot.Xmin is { } xmin) writer.Key("xmin").Text(xmin.ToString(CultureInfo.InvariantCulture));
        if (slot.CatalogXmin is { } catalogXmin) writer.Key("catalog_xmin").Text(catalogXmin.ToString(CultureInfo.InvariantCulture));
        if (slot.InactiveSinceUnixMs is { } since) writer.Key("inactive_since").Text(PythonTime.IsoFormat(since));
        if (slot.InvalidationReason is { } reason) writer.Key("invalidation_reason").Text(reason);
        writer.Key("note").Text(duty.Reason);
        writer.EndObject();
    }
}
