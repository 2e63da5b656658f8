using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /slots</c>: the replication slots of one node.</summary>
public sealed record SlotsResponse(string Name, string Role, IReadOnlyList<SlotInfo> Slots);

/// <summary>A replication slot. Only a logical slot has the keys from <c>confirmed_flush_lsn</c> to <c>synced</c>.</summary>
public sealed record SlotInfo(
    string Name = "",
    [Doc("physical or logical.")] string Type = "",
    string Owner = "",
    string? Member = null,
    [Doc("Whether a permanent slot can be used after a failover to this node.")] bool? Ready = null,
    bool Active = false,
    long RetainedBytes = 0,
    [property: JsonIgnore(Condition = Never)] string? RestartLsn = null,
    NullOr<string>? ConfirmedFlushLsn = null,
    NullOr<string>? Database = null,
    NullOr<string>? Plugin = null,
    bool? Failover = null,
    bool? Synced = null,
    [property: JsonIgnore(Condition = Never)] string? WalStatus = null,
    long? SafeWalSize = null,
    string? Xmin = null,
    string? CatalogXmin = null,
    string? InactiveSince = null,
    string? InvalidationReason = null,
    string Note = "");
