using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>A recovery that is planned from the repository alone.</summary>
/// <param name="Backup">The backup to restore.</param>
/// <param name="Timeline">The timeline to follow.</param>
/// <param name="Missing">The segments that are missing between the backup and <paramref name="Last"/>.</param>
/// <param name="Last">The last archived segment of that timeline's history.</param>
public sealed record RebuildPlan(StoredBackup Backup, TimelineId Timeline, WalSet Missing, SegmentRange Last)
{
    /// <summary>Why recovered data, now on a new timeline, lacks WAL of the archive; null if recovery reached the last segment.</summary>
    public string? WhyIncomplete(string dataDir, TimelineId promoted) =>
        TimelineHistory.Parse(promoted, File.ReadAllText(Path.Combine(dataDir, "pg_wal", TimelineHistory.FileName(promoted)))) is { Ancestors: [.., var end] }
        && end.Timeline >= Last.Timeline && SegmentRange.SegmentOf(end.SwitchPoint, Backup.SegmentBytes) >= Last.First
            ? null
            : $"recovery ended before the last archived segment {Last.Name(Backup.SegmentBytes)}";

    /// <summary>Chooses the backup and the timeline.</summary>
    /// <param name="repository">The repository.</param>
    /// <param name="backups">The backups that ended before the target, oldest first. There is at least one.</param>
    /// <param name="hasTarget">Whether recovery stops at a time. It then follows no later restore, whose timeline lacks the discarded commits.</param>
    /// <param name="cancellation">Ends the search.</param>
    /// <exception cref="IOException">The repository cannot be read, or has no backup for its newest timeline.</exception>
    public static async Task<RebuildPlan> MakeAsync(BackupRepository repository, StoredBackup[] backups, bool hasTarget, CancellationToken cancellation)
    {
        var tool = new PgBackRest(repository);
        StoredBackup newest = backups[^1];
        WalSet stored = await tool.ListWalAsync(newest, cancellation);
        foreach (TimelineId timeline in stored.Ranges.Select(static range => range.Timeline).Distinct().Reverse())
        {
            string name = TimelineHistory.FileName(timeline);
            string text = !stored.Contains(SegmentRange.Of(timeline, 0)) ? ""
                : await tool.RunAsync(["repo-get", $"archive/{repository.Stanza}/{newest.ArchiveId}/{name}"], cancellation);
            TimelineHistory history = TimelineHistory.Parse(timeline, text) ?? throw new IOException($"{name} is damaged");
            StoredBackup? backup = backups.LastOrDefault(one => one.ArchiveId == newest.ArchiveId && history.Contains(one.First.Timeline, one.End));
            if (hasTarget && (backup != newest
                || history.Ancestors.Any(left => left.Timeline >= newest.First.Timeline && left.Reason != RecoveryPlan.PromotionReason))) continue;
            if (backup is null) throw new IOException($"no backup leads to the newest timeline {timeline}, or {name} is missing; use --to for an earlier time");
            WalSet needed = BackupRules.NeededWal(backup.First.First, history.Forks, timeline, backup.SegmentBytes);
            if ((needed & stored).Ranges is [.., var last])
                return new(backup, timeline, needed.Before(last.Timeline, last.End) - stored, SegmentRange.Of(last.Timeline, last.End - 1));
        }
        throw new IOException($"the archive has no WAL for the backup {newest.Label}");
    }
}
