using System.Text.RegularExpressions;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>
/// Deletes what failed backups have left in the repository. pgBackRest does that at the next backup, which needs
/// free space and working archiving first.
/// </summary>
public static partial class UnfinishedBackups
{
    /// <summary>Deletes the backup directories that pgBackRest does not list, and that have no final manifest.</summary>
    /// <param name="repository">The repository.</param>
    /// <param name="isPrimary">Asked before each deletion, so that no listed directory can be a later primary's running backup.</param>
    /// <param name="cancellation">Ends the reading of the repository.</param>
    /// <exception cref="IOException">The repository cannot be read or changed.</exception>
    public static async Task RemoveAsync(BackupRepository repository, Func<bool> isPrimary, CancellationToken cancellation)
    {
        var tool = new PgBackRest(repository);
        string[] present = [.. (await tool.ListBackupsAsync(cancellation)).Where(static name => Label().IsMatch(name))];
        if (present.Length == 0) return;
        RepositoryContents contents = await tool.ReadAsync(cancellation);
        if (!contents.Exists || contents.MayBeBackingUp) return;

        foreach (string label in present.Except(contents.Backups.Select(static backup => backup.Label)))
        {
            if ((await tool.ListBackupsAsync(cancellation, label)).Contains("backup.manifest")) continue;
            if (!isPrimary()) return;
            string remains = $"backup/{repository.Stanza}/{label}";
            // "expire" can need free space, and can keep a backup that could be resumed. For a bucket, only an internal
            // command remains. If a version lacks that command, the next backup still deletes the remains.
            if (Path.IsPathRooted(repository.Location)) await DeleteAsync(Path.Combine(repository.Location, remains), cancellation);
            else await tool.RunAsync(["--recurse", "repo-rm", remains], cancellation);
        }
    }

    /// <summary>In a process of its own, because a network file system can hang.</summary>
    private static async Task DeleteAsync(string directory, CancellationToken cancellation)
    {
        ToolResult result = await Tool.RunAsync(
            new() { File = "/bin/rm", Arguments = ["-rf", "--", directory], WorkingDirectory = "/" }, cancellation: cancellation);
        if (!result.IsSuccess) throw new IOException(result.Describe());
    }

    [GeneratedRegex(@"^\d{8}-\d{6}F(_\d{8}-\d{6}[DI])?$")]
    private static partial Regex Label();
}
