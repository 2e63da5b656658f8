using System.Text.Json;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Configuration;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /cluster</c>, in Patroni's key order.</summary>
public sealed record ClusterResponse(
    IReadOnlyList<ClusterMember> Members,
    bool? Pause = null,
    ScheduledSwitchoverInfo? ScheduledSwitchover = null,
    string Scope = "",
    ClusterDetails? Raft = null);

/// <summary>A member. The leader has no WAL positions and no lag.</summary>
public sealed record ClusterMember(
    string Name = "",
    [Doc("leader, standby_leader, sync_standby, quorum_standby or replica.")] string Role = "",
    string State = "",
    [Doc(IsAlwaysSent = true)] string? ApiUrl = null,
    string? Host = null,
    int? Port = null,
    long? Timeline = null,
    bool? PendingRestart = null,
    IReadOnlyDictionary<string, ParameterChangeInfo>? PendingRestartReason = null,
    RestartInfo? ScheduledRestart = null,
    SettingMap? Tags = null,
    string? Site = null,
    string? Vip = null,
    Lag? ReceiveLag = null,
    string? ReceiveLsn = null,
    Lag? ReplayLag = null,
    string? ReplayLsn = null,
    Lag? Lag = null,
    string? Lsn = null,
    MemberDetails? Raft = null);

/// <summary>The key <c>raft</c> of a member.</summary>
public sealed record MemberDetails(
    [Doc(MemberDetails.VoterDoc)] bool? Voter = null,
    [Doc("When the member stopped reporting.")] string? AbsentSince = null,
    string? Job = null,
    string? Note = null,
    [Doc(MemberDetails.ProblemsDoc)] IReadOnlyList<ProblemInfo>? Problems = null,
    ModeInfo? Maintenance = null,
    ModeInfo? Fence = null,
    [Doc("Why another member must restart first, for a pending parameter.")] string? RestartOrder = null,
    [Doc("That commits wait during a restart of this member.")] string? RestartImpact = null)
{
    internal const string VoterDoc = "false on a non-voter; absent otherwise.";
    internal const string ProblemsDoc = "Current problems of a member, most important first. Absent if there are none.";
}

/// <summary>A current problem of a member.</summary>
public sealed record ProblemInfo(
    [Doc("Stable between versions.")] string Code,
    string Message,
    [Doc("The code of the problem that causes this one. Displays show only the cause.")] string? HiddenBy = null);

/// <summary>Node maintenance or a manual fence.</summary>
public sealed record ModeInfo(string Since = "", string? Until = null, string? By = null, string? Reason = null);

/// <summary>A parameter change that requires a restart.</summary>
public sealed record ParameterChangeInfo(
    [property: JsonIgnore(Condition = Never)] string? OldValue = null,
    [property: JsonIgnore(Condition = Never)] string? NewValue = null);

/// <summary>A scheduled restart and its conditions. <c>timeout</c> is in seconds.</summary>
public sealed record RestartInfo(
    string Schedule = "",
    string? Role = null,
    string? PostgresVersion = null,
    bool? RestartPending = null,
    long? Timeout = null,
    NullOr<string>? PostmasterStartTime = null);

/// <summary>A scheduled switchover.</summary>
public sealed record ScheduledSwitchoverInfo(string At = "", string? From = null, string? To = null);

/// <summary>The key <c>raft</c> of the cluster.</summary>
public sealed record ClusterDetails(
    [Doc("Insecure settings of members, and a lack of fault tolerance; absent when there are none.")] IReadOnlyList<WarningInfo>? Warnings = null,
    [Doc("The running operation; absent when there is none.")] OperationInfo? Operation = null,
    [Doc("The major upgrade that is committed and not finished; absent when there is none.")] UpgradeInfo? Upgrade = null,
    [Doc("Every condition that is a problem or not checked; absent when all are ok.")]
    IReadOnlyList<ConditionInfo>? Conditions = null);

/// <summary>A major upgrade that waits for <c>upgrade finish</c>.</summary>
public sealed record UpgradeInfo(
    int From,
    int To,
    bool RolledBack,
    [Doc("The system identifier of the version in effect.")] string DatabaseSystemIdentifier,
    string NextStep,
    [Doc("The member that is kept for a rollback.")] string? Reserve = null);

/// <summary>A risk, and the members that it applies to.</summary>
public sealed record WarningInfo(string Code, string Message, IReadOnlyList<string> Members);
