using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Deletes old backups and their WAL. This is a step of its own, because it must know the newest backup.</summary>
public static class BackupExpiry
{
    /// <summary>Expires backups. The caller has checked that no other cluster writes to the repository.</summary>
    /// <param name="tool">The repository.</param>
    /// <param name="backups">All stored backups, oldest first.</param>
    /// <param name="kept">The number of full backups to keep.</param>
    /// <param name="releasesClean">Whether the last backup without invalid page checksums may expire.</param>
    /// <param name="cancellation">Kills pgBackRest. A later call completes the work.</param>
    /// <returns>The remaining backups.</returns>
    /// <exception cref="IOException">pgBackRest failed.</exception>
    public static async Task<IReadOnlyList<StoredBackup>> RunAsync(
        PgBackRest tool, IReadOnlyList<StoredBackup> backups, long kept, bool releasesClean, CancellationToken cancellation)
    {
        string[] retention = releasesClean || RetentionRules.LastClean(backups) is not { } clean
            ? [$"--repo1-retention-full={kept}"]
            :
            [
                $"--repo1-retention-full={Math.Max(kept, RetentionRules.Including(clean, backups))}",
                $"--repo1-retention-diff={BackupSettings.LargestRetention}",
            ];
        await tool.RunAsync([.. retention, "expire"], cancellation);
        return (await tool.ReadAsync(cancellation)).Backups;
    }
}
