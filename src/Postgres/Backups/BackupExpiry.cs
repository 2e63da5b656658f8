using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Lets pgBackRest carry out an <see cref="ExpiryPlan"/>.</summary>
public static class BackupExpiry
{
    /// <summary>Deletes backups and their WAL. The caller has checked that no other cluster writes to the repository.</summary>
    /// <param name="tool">The repository.</param>
    /// <param name="plan">What must stay.</param>
    /// <param name="label">The only backup to delete, or null.</param>
    /// <param name="cancellation">Kills pgBackRest. A later call completes the work.</param>
    /// <exception cref="IOException">pgBackRest failed.</exception>
    public static async Task RunAsync(PgBackRest tool, ExpiryPlan plan, string? label, CancellationToken cancellation)
    {
        // The operator's options for pgBackRest must not delete what the cluster has promised to keep.
        List<string> options = [$"--repo1-retention-full={plan.Kept}"];
        if (plan.Held is not null) options.Add($"--repo1-retention-diff={BackupSettings.LargestRetention}");
        if (plan.KeepsAllWal) options.AddRange("--repo1-retention-archive-type=full", $"--repo1-retention-archive={plan.Kept}");
        if (label is not null) options.Add($"--set={label}");
        await tool.ExpireAsync(options, cancellation);
    }
}
