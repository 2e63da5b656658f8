using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary>The key <c>raft</c> of <see cref="StatusResponse"/>.</summary>
public sealed record AgentStatus(
    [Doc("Version of patroni-raft.")] string Version = "",
    [Doc("Role in the Raft group: leader, follower, candidate or stopped.")] string Role = "",
    long Term = 0,
    long CommitIndex = 0,
    long AppliedIndex = 0,
    [Doc("Raft address of the Raft leader, or null if none is known.", IsAlwaysSent = true)] NullOr<string>? Leader = null,
    [Doc("Number of voters.")] int Peers = 0,
    string Lifecycle = "",
    [property: JsonIgnore(Condition = Never)] string? Epoch = null,
    [Doc(IsAlwaysSent = true)] TimingsInfo? Timings = null,
    bool? Witness = null,
    [Doc(MemberDetails.VoterDoc)] bool? Voter = null,
    bool? Removed = null,
    [Doc("The member that this standby streams from.")] string? Upstream = null,
    [Doc("Rule id of the agent's last decision.")] string Rule = "",
    string Reason = "",
    [Doc("Progress of the running operation.")] string? Job = null,
    [Doc("WAL files awaiting archiving.")] int? ArchiveWaiting = null,
    TransactionsInfo? Transactions = null,
    string? Note = null,
    [Doc(MemberDetails.ProblemsDoc)] IReadOnlyList<ProblemInfo>? Problems = null,
    string? DiskTrouble = null,
    string? CertificateTrouble = null,
    ModeInfo? Maintenance = null,
    ModeInfo? Fence = null,
    SyncProgressInfo? Sync = null,
    VipInfo? Vip = null,
    FailsafePromiseInfo? FailsafePromise = null,
    [Doc("The client connections of PostgreSQL.")] int? Connections = null,
    int? MaxConnections = null,
    [Doc("The free space for the data or for the WAL, whichever is less.")] long? FreeBytes = null,
    [Doc("host:port for applications: the endpoint or the virtual IP. Never a single proxy.")] string? ClientAddress = null);

/// <summary>The effective timings in seconds. <c>fitted</c> explains a difference from the configured values.</summary>
public sealed record TimingsInfo(
    decimal Ttl = 0, decimal LoopWait = 0, decimal RetryTimeout = 0, decimal RenewedEvery = 0, string? Fitted = null);

/// <summary>Long-running and prepared transactions, which a switchover would roll back or hand over.</summary>
public sealed record TransactionsInfo(
    long? OldestSeconds = null, string? Oldest = null, int Prepared = 0, long? OldestPreparedSeconds = null);

/// <summary>The wanted and the confirmed number of synchronous standbys.</summary>
public sealed record SyncProgressInfo(
    int Wanted = 0,
    int Confirmed = 0,
    int Quorum = 0,
    string? WaitingFor = null,
    string? DegradedSince = null,
    string? BlockedSince = null,
    IReadOnlyList<string>? NotWaiting = null);

/// <summary>The virtual IP addresses, and whether this node has them. <c>free_in</c> is in seconds.</summary>
public sealed record VipInfo(IReadOnlyList<string> Addresses, bool Here, long? FreeIn = null, string? Problem = null);

/// <summary>A failsafe acknowledgement. The node is no candidate until the acknowledgement expires.</summary>
public sealed record FailsafePromiseInfo(string Holder, long SecondsLeft);
