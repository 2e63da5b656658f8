using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>Decides what the Raft log keeps of the findings of backups and verifications.</summary>
public static class FindingRules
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
        ImmutableArray<BackupFinding> known = (findings ?? []).RemoveAll(earlier => earlier.IsFailureOf(finding.Label));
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

    /// <summary>Whether the newest search for relation files has missed some.</summary>
    internal static bool LacksFiles(IEnumerable<BackupFinding> findings) =>
        findings.LastOrDefault(static finding => finding.Verdict != BackupVerdict.Unrestorable)?.Verdict == BackupVerdict.Incomplete;
}
