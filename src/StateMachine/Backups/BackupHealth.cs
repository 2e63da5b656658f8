using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Backups;

/// <summary>Judges the record of backups for <c>doctor</c>, <c>backup list</c>, the console and the metrics.</summary>
public static class BackupHealth
{
    private const long DayMs = 86_400_000, LongestArchiveDelayMs = 60_000;

    /// <summary>The problem for <see cref="AwaitsSetup"/>.</summary>
    public static MemberProblem NotSetUp { get; } =
        new(ProblemCodes.BackupNotSetUp, "backups are not set up yet; run 'patroni-raft backup setup', or set backup.disabled");

    /// <summary>The ages of the last backup and the last verified restore.</summary>
    public static string Summary(ClusterState state, long unixMs)
    {
        if (state.IsStandbyCluster) return "a standby cluster takes no backups";
        if (state.Backups is not { } backups) return "the cluster takes no backups; run 'patroni-raft backup setup', or set backup.command";
        string Age(BackupRun? run) => run is null ? "never" : $"{TimeText.Span(unixMs - run.ChangedUnixMs)} ago";
        return $"last backup: {Age(backups.LastBackup)}; last verified restore: {Age(backups.LastVerified)}";
    }

    /// <summary>The current problems, including those that the primary has found in the repository.</summary>
    public static IEnumerable<MemberProblem> Problems(ClusterState state, long unixMs) =>
    [
        .. OfRecord(state, unixMs),
        .. Reported(state).Where(static problem =>
            problem.Code is ProblemCodes.BackupSecondWriter or ProblemCodes.BackupChecksum or ProblemCodes.BackupInherited
                or ProblemCodes.BackupIncomplete or ProblemCodes.BackupLost or ProblemCodes.BackupExpiryFailed),
    ];

    /// <summary>The problems that follow from the Raft log alone.</summary>
    public static IEnumerable<MemberProblem> OfRecord(ClusterState state, long unixMs) =>
        Stopped(state) is { } stopped ? [stopped] : OfRuns(state, unixMs);

    /// <summary>Whether a cluster from <c>init</c> discards its WAL, and no backups were set up or declined.</summary>
    /// <param name="state">The cluster.</param>
    /// <param name="discardsWal">Whether this member is a primary that archives nothing.</param>
    public static bool AwaitsSetup(ClusterState state, bool discardsWal)
    {
        if (state is not { IsStandbyCluster: false, Settings.Backup: { IsOn: false, IsDisabled: false } }) return false;
        // An adopted server keeps its archive settings in its own files. synchronous_cross_site marks the profile of init.
        if (discardsWal && state.Settings.Sites.CrossSite != CrossSiteMode.Any) return true;
        IReadOnlyDictionary<string, string> parameters = state.Settings.Postgresql.Parameters;
        return parameters.GetValueOrDefault("archive_mode") is "on" or "always" && !parameters.ContainsKey("archive_library")
            && parameters.TryGetValue("archive_command", out string? command) && BackupRules.IsPlaceholder(command);
    }

    /// <summary>Whether <c>backup list</c> shows the problem with this code.</summary>
    public static bool IsBackupCode(string code) =>
        code.StartsWith("backup.", StringComparison.Ordinal) || code.StartsWith("verify.", StringComparison.Ordinal);

    /// <summary>The problem of a cluster whose backups have ended without the operator's confirmation, or null.</summary>
    public static MemberProblem? Stopped(ClusterState state)
    {
        if (state.Settings.Backup.IsOn || state.IsStandbyCluster) return null;
        foreach (ConfigVersion version in Enumerable.Reverse(state.ConfigVersions ?? []))
        {
            // This runs in every turn of the primary, and most clusters have no such version.
            if (!version.Json.Contains("\"backup\"", StringComparison.Ordinal)) continue;
            BackupSettings former = BackupSettings.Read((SettingJson.ParseObject(version.Json, []) ?? SettingMap.Empty).Section("backup"));
            if (former.IsDisabled) return null;
            if (!former.IsOn) continue;
            return new(ProblemCodes.BackupStopped, "a change of the configuration has turned backups off"
                + (former.Repository is null ? "" : ", and WAL no longer reaches the repository")
                + $"; to undo that, run 'patroni-raft edit-config --revert {version.Version}'; "
                + "to confirm it, run 'patroni-raft edit-config --set backup.disabled=true'");
        }
        return null;
    }

    /// <summary>What an operator who has just changed the configuration must know about backups.</summary>
    public static IEnumerable<string> Notices(ClusterState state)
    {
        if (Stopped(state) is { } stopped) yield return stopped.Message;
        if (state.Settings.Backup.Repository is null) yield break;

        IReadOnlyDictionary<string, string> parameters = state.Settings.Postgresql.Parameters;
        if (OwnArchiver(parameters) is { } own) yield return own.Message;
        if (parameters.GetValueOrDefault("archive_mode")?.ToLowerInvariant() is "off" or "false" or "no" or "0")
            yield return "archive_mode is off, so after a restart no WAL reaches the backup repository. Turn it on again";
        if (parameters.TryGetValue("archive_command", out string? command) && BackupRules.IsPlaceholder(command))
        {
            yield return "archive_command has no effect while backup.repository is set. To free space in the repository, "
                + "run 'patroni-raft backup expire --keep 1'. To free space in pg_wal, run 'patroni-raft archive --discard'";
        }
    }

    /// <summary>The advisory for a cluster with a repository, if these parameters archive in another way. That may be a wrapper.</summary>
    /// <param name="parameters">The parameters.</param>
    /// <param name="generated">The repository's own <c>archive_command</c>.</param>
    public static MemberProblem? OwnArchiver(IReadOnlyDictionary<string, string> parameters, string? generated = null)
    {
        string? command = parameters.GetValueOrDefault("archive_command");
        string? name = parameters.GetValueOrDefault("archive_library") is { Length: > 0 } ? "archive_library"
            : command == generated || BackupRules.IsPlaceholder(command) ? null
            : "archive_command";
        return name is null ? null : new(ProblemCodes.OwnArchiver, $"your {name} replaces the archiving into the backup repository, "
            + $"so the recovery window may no longer grow; remove {name}, unless it writes to that repository itself");
    }

    /// <summary>The problem of a primary whose oldest unarchived WAL file has this age, or null.</summary>
    public static MemberProblem? Delay(long ageMs) => ageMs <= LongestArchiveDelayMs ? null
        : new(ProblemCodes.ArchiveDelayed, $"WAL has been waiting for the archive for more than {LongestArchiveDelayMs / 1000} s, "
            + "and would be lost with all nodes; make archiving faster, for example with pgBackRest's archive-async and process-max");

    /// <summary>The problems that the primary has reported about itself.</summary>
    internal static IEnumerable<MemberProblem> Reported(ClusterState state) =>
        state.Leader is { } leader ? state.Members.GetValueOrDefault(leader)?.Report.Problems.Items ?? [] : [];

    private static IEnumerable<MemberProblem> OfRuns(ClusterState state, long unixMs)
    {
        if (state is not { Backups: { } backups, IsStandbyCluster: false }) yield break;
        BackupSettings settings = state.Settings.Backup;
        BackupRun[] results = [.. backups.Runs.Where(static run => run.Status is BackupStatus.Succeeded or BackupStatus.Failed or BackupStatus.Unrestorable)];
        const string Follow = "the primary takes a full backup, which 'patroni-raft backup list' shows";
        // An audit is a single Raft log entry, so it has the index of the gap that it found.
        string gap = results.FirstOrDefault(run => run.Id == backups.FullDueIndex)?.Detail ?? "the archive has a gap, or the newest backup did not restore";
        if (backups.FullDue == BackupCause.Gap) yield return new(ProblemCodes.BackupGap, $"{gap}; {Follow}");
        else if (backups.FullDue is { } cause) yield return new(ProblemCodes.BackupMissing, $"there is no backup since the {NameText.Words(cause)}; {Follow}");
        else if (IsOverdue(backups.LastBackup, 8 * DayMs, settings.Schedule, settings.FullSchedule))
            yield return new(ProblemCodes.BackupOverdue, "a backup is overdue; run 'patroni-raft backup now', and check backup.schedule");
        if (results.LastOrDefault(static run => run.IsBackup) is { Status: not BackupStatus.Succeeded } backup)
            yield return new(ProblemCodes.BackupFailed, $"the {backup.Describe()}; remove the cause, and run 'patroni-raft backup now'");
        if (results.LastOrDefault(static run => run.Kind == BackupKind.Verify) is { Status: not BackupStatus.Succeeded } verification)
            yield return new(ProblemCodes.VerifyFailed, $"the {verification.Describe()}; when the cause is removed, run 'patroni-raft backup verify'");
        else if (IsOverdue(backups.LastVerified, 32 * DayMs, settings.VerifySchedule))
            yield return new(ProblemCodes.VerifyOverdue, "a verification is overdue; run 'patroni-raft backup verify', and check backup.verify_schedule");

        // A run may take until the scheduled time after its own.
        bool IsOverdue(BackupRun? last, long unscheduledMs, params string?[] schedules)
        {
            long since = last?.ChangedUnixMs ?? backups.SinceUnixMs;
            return unixMs > (schedules.Min(schedule => BackupSettings.Next(schedule, BackupSettings.Next(schedule, since))) ?? since + unscheduledMs);
        }
    }
}
