using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.StateMachine.Backups;

/// <summary>Decides how many full backups survive an expiry. Lists of backups are oldest first.</summary>
public static class RetentionRules
{
    /// <summary>The number of full backups that <c>backup.retention</c> and <c>backup.retention_days</c> keep.</summary>
    public static long Configured(BackupSettings settings, IEnumerable<StoredBackup> backups, DateTimeOffset now)
    {
        StoredBackup[] full = [.. backups.Where(static backup => backup.IsFull)];
        long byCount = BackupRules.KeptFullBackups(settings.Retention, full.Select(static backup => backup.IsExtra));
        // A recovery to the beginning of the period needs a backup from before the period.
        long byAge = settings.RetentionDays is { } days ? full.Count(backup => (now - backup.Ended).TotalDays < days) + 1 : 0;
        return Math.Min(Math.Max(byCount, byAge), BackupSettings.LargestRetention);
    }

    /// <summary>
    /// Whether the repository has backups of the cluster from which this cluster was built. An idle or stopped original
    /// looks like a lost one for any length of time, so only the operator can let these backups expire.
    /// </summary>
    /// <param name="backups">All stored backups.</param>
    /// <param name="path">The history of the primary.</param>
    /// <param name="archiveId">The archive of the primary's database system.</param>
    public static bool HasInherited(IReadOnlyList<StoredBackup> backups, RecoveryPath path, string? archiveId)
    {
        // A major upgrade discards the timeline history, so the backups record the rebuild too.
        DateTimeOffset? rebuilt = path.LastRebuild?.Began
            ?? backups.Where(backup => backup.ArchiveId != archiveId).Max(static backup => backup.ClusterRebuilt);
        return backups.Any(backup => backup.ArchiveId == archiveId
            ? path.LastRebuild is { } rebuild && backup.First.Timeline < rebuild.Child
            : backup.Ended < rebuilt);
    }

    /// <summary>If the newest backup has invalid page checksums: the last backup without any. Otherwise null.</summary>
    public static StoredBackup? LastClean(IReadOnlyList<StoredBackup> backups) =>
        backups is [.., { HasPageErrors: true }] ? backups.LastOrDefault(static backup => !backup.HasPageErrors) : null;

    /// <summary>The number of full backups to keep, so that a backup survives. It expires with its full backup.</summary>
    public static long Including(StoredBackup kept, IEnumerable<StoredBackup> backups) =>
        backups.SkipWhile(backup => backup != kept).Count(static backup => backup.IsFull) + (kept.IsFull ? 0 : 1);
}
