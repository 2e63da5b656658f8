using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Backups;

/// <summary>
/// Decides which backups are known to be damaged. A backup without a finding counts as good, because a repository in
/// which nothing expires ends in an outage. Labels sort by time.
/// </summary>
public static class DamageRules
{
    /// <summary>Whether the Raft log knows that the newest backup has the damage of a primary.</summary>
    public static bool IsNewestDamaged(BackupState backups) =>
        FindingRules.LacksFiles(backups.Findings ?? [])
        || backups.LastBackup?.Finding?.Verdict == BackupVerdict.InvalidPages;

    /// <summary>Whether a backup lacks relation files.</summary>
    public static bool LacksFiles(StoredBackup backup, ImmutableArray<BackupFinding>? findings) =>
        backup.MissingFiles is not null
        || FindingRules.LacksFiles(
            (findings ?? []).Where(finding => string.CompareOrdinal(finding.Label, backup.Label) <= 0));

    /// <summary>The backup that must survive an expiry, or null if all backups are damaged.</summary>
    /// <param name="present">The backups whose files exist, oldest first.</param>
    /// <param name="own">Those that lead to the primary's data, newest first.</param>
    /// <param name="findings">The findings of the runs.</param>
    public static StoredBackup? LastGood(
        IReadOnlyList<StoredBackup> present, IEnumerable<StoredBackup> own, ImmutableArray<BackupFinding>? findings)
    {
        // The damage of a differential backup can be in the files of its full backup.
        HashSet<string> failed =
        [
            .. from backup in present
               where findings?.Contains(new(backup.Label, BackupVerdict.Unrestorable)) == true
               select backup.FullLabel,
        ];
        return own.Concat(present.Reverse()).FirstOrDefault(backup =>
            !backup.HasPageErrors && !failed.Contains(backup.FullLabel) && !LacksFiles(backup, findings));
    }
}
