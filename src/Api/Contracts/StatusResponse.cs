using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Configuration;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /patroni</c> and the health checks, in Patroni's key order. Patroni itself sends no <c>raft</c>.</summary>
public sealed record StatusResponse(
    string State = "",
    string? PostmasterStartTime = null,
    string Role = "",
    long? ServerVersion = null,
    XlogInfo? Xlog = null,
    bool? QuorumStandby = null,
    bool? SyncStandby = null,
    NullOr<long?>? Timeline = null,
    string? ReplicationState = null,
    IReadOnlyList<ReplicationInfo>? Replication = null,
    bool? Pause = null,
    bool? FailsafeModeIsActive = null,
    bool? ClusterUnlocked = null,
    long DcsLastSeen = 0,
    SettingMap? Tags = null,
    string? DatabaseSystemIdentifier = null,
    bool? PendingRestart = null,
    IReadOnlyDictionary<string, ParameterChangeInfo>? PendingRestartReason = null,
    bool? WatchdogFailed = null,
    long? LoggerQueueSize = null,
    long? LoggerRecordsLost = null,
    [Doc(IsAlwaysSent = true)] PatroniInfo? Patroni = null,
    RestartInfo? ScheduledRestart = null,
    [Doc(IsAlwaysSent = true)] AgentStatus? Raft = null);

/// <summary>WAL positions in bytes. A primary has only <c>location</c>, and a standby has the other keys.</summary>
public sealed record XlogInfo(
    ulong? Location = null,
    ulong? ReceivedLocation = null,
    ulong? ReplayedLocation = null,
    NullOr<string>? ReplayedTimestamp = null,
    bool? Paused = null);

/// <summary>A row of <c>pg_stat_replication</c>.</summary>
public sealed record ReplicationInfo(
    [property: JsonIgnore(Condition = Never)] string? Usename = null,
    string? ApplicationName = null,
    [property: JsonIgnore(Condition = Never)] string? ClientAddr = null,
    string? State = null,
    string? SyncState = null,
    int? SyncPriority = null);

/// <summary>The compatible Patroni version, and the names of the cluster and the node.</summary>
public sealed record PatroniInfo(string Version = "", string Scope = "", string Name = "", string? Site = null);
