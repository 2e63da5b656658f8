using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Configuration;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary>The body of a request. A parameter without a default value is a required key.</summary>
public interface IApiRequest;

/// <summary><c>DELETE /cluster</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record RemoveClusterRequest([Doc("Name of the cluster.")] string Scope) : IApiRequest;

/// <summary><c>POST /switchover</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record SwitchoverRequest(
    [Doc("Member to promote. Required while the cluster is paused.")]
    [property: JsonIgnore(Condition = Never)] string? Candidate = null,
    [Doc("Choose the best candidate in this site, if no candidate is named.")] string? Site = null,
    [Doc("Name of the current leader. Required.")] string? Leader = null,
    [Doc("Time in ISO 8601 format, with a UTC offset.", Format = "date-time")] string? ScheduledAt = null,
    [Doc("Alias of leader.")] string? Primary = null,
    [Doc("Alias of candidate.")] string? Member = null) : IApiRequest;

/// <summary><c>POST /failover</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record FailoverRequest(
    [Doc("Member to promote. Required.")] string? Candidate = null,
    [Doc("Allow a candidate that may lack acknowledged commits.")] bool? AcceptDataLoss = null,
    [Doc("Name of the current leader. Turns the request into a switchover.")] string? Leader = null,
    [Doc("Alias of candidate.")] string? Member = null,
    [Doc("Alias of leader.")] string? Primary = null,
    [Doc("A failover cannot be scheduled.")] string? ScheduledAt = null) : IApiRequest;

/// <summary><c>POST /restart</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record RestartRequest(
    [Doc("Restart only in this role: primary, standby_leader or replica.", Values = ["primary", "standby_leader", "replica"])]
    string? Role = null,
    [Doc("Restart only if a restart is pending.")] bool? RestartPending = null,
    [Doc("Restart only if the running version is lower.")] string? PostgresVersion = null,
    [Doc("Restart the primary with the data directory that patroni-raft restore has prepared.")] bool? Restored = null,
    [Doc("Time in ISO 8601 format, with a UTC offset.", Format = "date-time")] string? Schedule = null,
    [Doc("Seconds to wait for the restart. Overrides primary_start_timeout.", AcceptsNumber = true)]
    string? Timeout = null) : IApiRequest;

/// <summary><c>POST /reinitialize</c>.</summary>
public sealed record ReinitializeRequest(
    [Doc("Cancel an operation in progress.")] bool? Force = null,
    [Doc("Clone directly from the leader.")] bool? FromLeader = null) : IApiRequest;

/// <summary><c>POST /maintenance/MEMBER</c> and <c>POST /fence/MEMBER</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record ModeRequest(
    [Doc("Duration in seconds. The default is no time limit.", Range = [1, ModeRequest.MaxSeconds])]
    long? Seconds = null) : IApiRequest
{
    /// <summary>Ten years.</summary>
    public const long MaxSeconds = 10L * 365 * 24 * 3600;
}

/// <summary><c>POST /failsafe</c>.</summary>
public sealed record FailsafeRequest(
    [Doc("Name of the primary.")] string Name,
    [Doc("PostgreSQL URL of the primary.")] string? ConnUrl = null,
    [Doc("REST API URL of the primary.")] string? ApiUrl = null,
    [Doc("Positions of the replication slots.")] SettingMap? Slots = null,
    [Doc("The lease's epoch, and the requested duration ttl_ms, at most ttl.")] FailsafeLease? Raft = null) : IApiRequest;

/// <summary>The lease that a failsafe acknowledgement extends.</summary>
public sealed record FailsafeLease(string? Epoch = null, long? TtlMs = null);
