using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Backups;

/// <summary>Judges the record of backups for <c>doctor</c>, <c>backup list</c>, the console and the metrics.</summary>
public static class BackupHealth
{
    private const long DayMs = 86_400_000;

    /// <summary>The ages of the last backup and the last verified restore.</summary>
    public static string Summary(ClusterState state, long unixMs)
    {
        if (state.IsStandbyCluster) return "a standby cluster takes no backups";
        if (state.Backups is not { } backups) return "the cluster takes no backups; run 'patroni-raft backup setup', or set backup.command";
        string Age(BackupRun? run) => run is null ? "never" : $"{TimeText.Span(unixMs - run.ChangedUnixMs)} ago";
        return $"last backup: {Age(backups.LastBackup)}; last verified restore: {Age(backups.LastVerified)}";
    }

    /// <summary>The current problems. Alerts select by code, so a code is never renamed.</summary>
    public static IEnumerable<MemberProblem> Problems(ClusterState state, long unixMs)
    {
        if (state is not { Backups: { } backups, IsStandbyCluster: false }) yield break;
        BackupSettings settings = state.Settings.Backup;
        BackupRun[] results = [.. backups.Runs.Where(static run => run.Status is BackupStatus.Succeeded or BackupStatus.Failed or BackupStatus.Unrestorable)];
        const string Follow = "the primary takes a full backup, which 'patroni-raft backup list' shows";
        // An audit is a single Raft log entry, so it has the index of the gap that it found.
        string gap = results.FirstOrDefault(run => run.Id == backups.FullDueIndex)?.Detail ?? "the archive has a gap, or the newest backup did not restore";
        if (backups.FullDue == BackupCause.Gap) yield return new("backup.gap", $"{gap}; {Follow}");
        else if (backups.FullDue is { } cause) yield return new("backup.missing", $"there is no backup since the {NameText.Words(cause)}; {Follow}");
        else if (IsOverdue(backups.LastBackup, 8 * DayMs, settings.Schedule, settings.FullSchedule))
            yield return new("backup.overdue", "a backup is overdue; run 'patroni-raft backup now', and check backup.schedule");
        if (results.LastOrDefault(static run => run.IsBackup) is { Status: not BackupStatus.Succeeded } backup)
            yield return new("backup.failed", $"the {backup.Describe()}; remove the cause, and run 'patroni-raft backup now'");
        if (results.LastOrDefault(static run => run.Kind == BackupKind.Verify) is { Status: not BackupStatus.Succeeded } verification)
            yield return new("verify.failed", $"the {verification.Describe()}; when the cause is removed, run 'patroni-raft backup verify'");
        else if (IsOverdue(backups.LastVerified, 32 * DayMs, settings.VerifySchedule))
            yield return new("verify.overdue", "a verification is overdue; run 'patroni-raft backup verify', and check backup.verify_schedule");

        // A run may take until the scheduled time after its own.
        bool IsOverdue(BackupRun? last, long unscheduledMs, params string?[] schedules)
        {
            long since = last?.ChangedUnixMs ?? backups.SinceUnixMs;
            return unixMs > (schedules.Min(schedule => BackupSettings.Next(schedule, BackupSettings.Next(schedule, since))) ?? since + unscheduledMs);
        }
    }
}
