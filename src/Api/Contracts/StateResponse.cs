using System.Text.Json;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Configuration;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary>
/// <c>GET /state</c>: the cluster state under the names of Patroni's DCS keys. Each <see cref="JsonElement"/> is a part
/// of the state in the snapshot format, which <c>StateJson</c> defines.
/// </summary>
public sealed record StateResponse(
    [Doc("The system identifier.")][property: JsonIgnore(Condition = Never)] string? Initialize = null,
    [property: JsonIgnore(Condition = Never)] string? Leader = null,
    LeaderStatusInfo? Status = null,
    IReadOnlyDictionary<string, MemberKey>? Members = null,
    SettingMap? Config = null,
    long ConfigVersion = 0,
    [property: JsonIgnore(Condition = Never)] FailoverKey? Failover = null,
    SyncKey? Sync = null,
    JsonElement? SyncSet = null,
    IReadOnlyList<HistoryRow>? History = null,
    [property: JsonIgnore(Condition = Never)] IReadOnlyDictionary<string, string>? Failsafe = null,
    JsonElement? Lifecycle = null,
    uint Generation = 0,
    int FeatureLevel = 0,
    [Doc("The last applied index of the Raft log.")] long Revision = 0,
    IReadOnlyDictionary<string, PeerInfo>? Peers = null,
    StandbyClusterInfo? StandbyCluster = null,
    [Doc("The running operation, in the format of the Raft snapshot.")] JsonElement? Operation = null,
    [Doc("The latest major upgrade, in the format of the Raft snapshot.")] JsonElement? Upgrade = null,
    IReadOnlyList<ProxyInfo>? Proxies = null);

/// <summary>A host from <c>proxy setup</c>.</summary>
public sealed record ProxyInfo(
    string Address,
    [Doc("The name that clients use.")] string Endpoint,
    [Doc("HAProxy's port for the primary.")] int Port,
    [Doc("What the members find when they try the proxy: works, broken, never worked or unknown.")] string State,
    [Doc("The members whose present addresses the proxy lacks.")] IReadOnlyList<string> MissingMembers,
    [Doc("The port of PgBouncer, if the proxy has one.")] int? PoolerPort = null);

/// <summary>The WAL positions of the leader and of the replication slots, in bytes.</summary>
public sealed record LeaderStatusInfo(
    ulong Optime = 0, IReadOnlyDictionary<string, ulong>? Slots = null, IReadOnlyList<string>? RetainSlots = null);

/// <summary>A member as Patroni stores it.</summary>
public sealed record MemberKey(
    string? ConnUrl = null,
    string ApiUrl = "",
    string State = "",
    string Role = "",
    string Version = "",
    string? ProxyUrl = null,
    bool? CheckpointAfterPromote = null,
    SettingMap? Tags = null,
    string? Site = null,
    bool? PendingRestart = null,
    IReadOnlyDictionary<string, ParameterChangeInfo>? PendingRestartReason = null,
    ulong? XlogLocation = null,
    ulong? ReplayLsn = null,
    ulong? ReceiveLsn = null,
    string? ReplicationState = null,
    long? Timeline = null,
    bool? Pause = null,
    JsonElement? Raft = null,
    [property: JsonIgnore(Condition = Never)] RestartInfo? ScheduledRestart = null);

/// <summary>A pending switchover or failover. <c>request</c> is the Raft log index of the request.</summary>
public sealed record FailoverKey(
    string Kind = "", string? Leader = null, string? Member = null, string? ScheduledAt = null, long Request = 0);

/// <summary>The synchronous standbys, separated by commas.</summary>
public sealed record SyncKey(
    [property: JsonIgnore(Condition = Never)] string? Leader = null,
    [property: JsonIgnore(Condition = Never)] string? SyncStandby = null,
    int Quorum = 0,
    long Version = 0);

/// <summary>A node of the Raft group.</summary>
public sealed record PeerInfo(
    string RaftAddress = "",
    string ApiUrl = "",
    [Doc("data or witness.")] string Kind = "",
    [Doc(MemberDetails.VoterDoc)] bool? Voter = null);

/// <summary>The remote primary. Only the standby leader adds the WAL receiver, the timeline and the lag in bytes.</summary>
public sealed record StandbyClusterInfo(
    [property: JsonIgnore(Condition = Never)] string? Host = null,
    [property: JsonIgnore(Condition = Never)] string? Slot = null,
    string? Receiver = null,
    long? Timeline = null,
    long? Lag = null);
