using System.Text.Json.Serialization;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /backups</c>. Times are Unix milliseconds.</summary>
public sealed record BackupsResponse(
    [Doc("Whether the cluster takes backups.")] bool Enabled,
    [Doc("The ages of the last backup and the last verified restore, as text.")] string Summary,
    IReadOnlyList<BackupProblem> Problems,
    [Doc("Recent runs, oldest first.")] IReadOnlyList<BackupInfo> Runs,
    long? NextBackupUnixMs = null,
    long? NextVerificationUnixMs = null);

/// <summary>A problem of the backups.</summary>
public sealed record BackupProblem(string Code, string Message);

/// <summary>A backup or a verification.</summary>
public sealed record BackupInfo(
    long Id,
    [Doc("full, diff, verify or audit.")] string Kind,
    [Doc("schedule, operator, setup, upgrade, restore, gap or promotion.")] string Cause,
    string Member,
    [Doc("requested, running, succeeded, failed, unrestorable, interrupted or cancelled.")] string Status,
    [Doc("The progress or the result.")] string Message,
    long StartedUnixMs,
    long? EndedUnixMs = null);

/// <summary><c>POST /backups</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record BackupRequest([Doc("full, diff or verify.")] string Kind) : IApiRequest;

/// <summary><c>POST /raft/repository</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record RepositoryRequest(
    [Doc("check, write, read, create or clean.")] string Step,
    [Doc("The future value of backup.repository. Not used by check.")] string? Repository = null) : IApiRequest;

/// <summary>The result of a <see cref="RepositoryRequest"/>.</summary>
public sealed record RepositoryResponse(
    [Doc("Why the step failed.")] string? Problem = null,
    [Doc("After write: whether archive_mode is off.")] bool NeedsRestart = false,
    [Doc("After read: the number of existing backups.")] int Backups = 0,
    [Doc("After read: the settings of the newest backup, if it records them.")] BackupPolicy? Policy = null);

/// <summary>The retention and the schedules of a repository, as in the section <c>backup</c>.</summary>
public sealed record BackupPolicy(long Retention, string? Schedule = null, string? FullSchedule = null, string? VerifySchedule = null);
