using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Deletes old backups and their WAL. This is a step of its own, because it must know the newest backup.</summary>
public static class BackupExpiry
{
    /// <summary>Expires backups. The caller has checked that no other cluster writes to the repository.</summary>
    /// <param name="tool">The repository.</param>
    /// <param name="backups">All stored backups, oldest first.</param>
    /// <param name="policy">The settings of the cluster.</param>
    /// <param name="kept">The number of full backups to keep.</param>
    /// <param name="releasesClean">Whether the last backup without invalid page checksums may expire.</param>
    /// <param name="cancellation">Kills pgBackRest. A later call completes the work.</param>
    /// <returns>The remaining backups.</returns>
    /// <exception cref="IOException">pgBackRest failed.</exception>
    public static async Task<IReadOnlyList<StoredBackup>> RunAsync(
        PgBackRest tool, IReadOnlyList<StoredBackup> backups, BackupSettings policy, long kept, bool releasesClean,
        CancellationToken cancellation)
    {
        StoredBackup? clean = releasesClean ? null : RetentionRules.LastClean(backups);
        if (clean is not null) kept = Math.Max(kept, RetentionRules.Including(clean, backups));

        // The operator's options for pgBackRest must not delete what the cluster has promised to keep.
        List<string> retention = [$"--repo1-retention-full={kept}"];
        if (clean is not null) retention.Add($"--repo1-retention-diff={BackupSettings.LargestRetention}");
        if (clean is not null || policy.RetentionDays is not null)
            retention.AddRange("--repo1-retention-archive-type=full", $"--repo1-retention-archive={kept}");
        await tool.RunAsync([.. retention, "expire"], cancellation);
        return (await tool.ReadAsync(cancellation)).Backups;
    }
}
