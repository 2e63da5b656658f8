using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Backups;

/// <summary>
/// Decides which backups are known to be damaged. A backup without a finding counts as good, because a repository in
/// which nothing expires ends in an outage. Labels sort by time.
/// </summary>
public static class DamageRules
{
    private const int Capacity = 100;

    /// <summary>A run without the parts that members of an earlier version could not read.</summary>
    public static BackupRun Recordable(BackupRun run, ClusterState state) =>
        state.FeatureLevel < FeatureLevels.BackupFindingsLevel ? run with { Finding = null } : run;

    /// <summary>
    /// Adds a finding. A file that the primary has lost is also missing from all later backups, so only the beginning
    /// and the end of that damage are kept. The repository itself records invalid pages.
    /// </summary>
    public static ImmutableArray<BackupFinding>? Add(ImmutableArray<BackupFinding>? findings, BackupFinding finding)
    {
        ImmutableArray<BackupFinding> known = (findings ?? []).Remove(finding with { Verdict = BackupVerdict.Unrestorable });
        bool isNew = finding.Verdict switch
        {
            BackupVerdict.Complete => LacksFiles(known),
            BackupVerdict.Incomplete => !LacksFiles(known),
            var verdict => verdict == BackupVerdict.Unrestorable,
        };
        if (isNew) known = [.. known.Add(finding).TakeLast(Capacity)];
        return known.IsEmpty ? null : known;
    }

    /// <summary>Whether a new full backup can help. One from a primary that is known to lack files would only use space.</summary>
    public static bool NeedsFullBackup(BackupRun run, BackupState before) => run.Status == BackupStatus.Unrestorable
        && !(run.Finding?.Verdict == BackupVerdict.Incomplete && LacksFiles(before.Findings ?? []));

    /// <summary>Whether the Raft log knows that the newest backup has the damage of a primary.</summary>
    public static bool IsNewestDamaged(BackupState backups) =>
        LacksFiles(backups.Findings ?? []) || backups.LastBackup?.Finding?.Verdict == BackupVerdict.InvalidPages;

    /// <summary>Whether a backup lacks relation files.</summary>
    public static bool LacksFiles(StoredBackup backup, ImmutableArray<BackupFinding>? findings) =>
        backup.MissingFiles is not null
        || LacksFiles((findings ?? []).Where(finding => string.CompareOrdinal(finding.Label, backup.Label) <= 0));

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

    private static bool LacksFiles(IEnumerable<BackupFinding> findings) =>
        findings.LastOrDefault(static finding => finding.Verdict != BackupVerdict.Unrestorable)?.Verdict == BackupVerdict.Incomplete;
}
