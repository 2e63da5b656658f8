using System.Text.RegularExpressions;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>
/// Deletes what failed backups have left in a directory repository. pgBackRest does that at the next backup, which needs
/// free space and working archiving first.
/// </summary>
public static partial class UnfinishedBackups
{
    /// <summary>Deletes the backup directories that pgBackRest does not list, and that have no final manifest.</summary>
    /// <param name="repository">The repository.</param>
    /// <param name="isPrimary">Asked after the listing, so that no listed directory can be a later primary's running backup.</param>
    /// <param name="cancellation">Ends the reading of the repository.</param>
    /// <exception cref="IOException">The repository cannot be read or changed.</exception>
    public static async Task RemoveAsync(BackupRepository repository, Func<bool> isPrimary, CancellationToken cancellation)
    {
        string parent = Path.Combine(repository.Location, "backup", repository.Stanza);
        if (parent is not ['/', ..]) return;
        // A mount that hangs must not hold up the result of the run.
        string[] unfinished = await Task.Run<string[]>(() => Directory.Exists(parent) ? [.. Directory.GetDirectories(parent).Where(IsUnfinished)] : [])
            .WaitAsync(cancellation);
        if (unfinished.Length == 0) return;
        RepositoryContents contents = await new PgBackRest(repository).ReadAsync(cancellation);
        if (!contents.Exists || contents.MayBeBackingUp || !isPrimary()) return;
        await Task.Run(() =>
        {
            foreach (string path in unfinished.Where(path => IsUnfinished(path) && contents.Backups.All(backup => backup.Label != Path.GetFileName(path))))
                Directory.Delete(path, recursive: true);
        }, CancellationToken.None).WaitAsync(cancellation);
    }

    private static bool IsUnfinished(string path) => Label().IsMatch(Path.GetFileName(path)) && Directory.GetFiles(path, "backup.manifest").Length == 0;

    [GeneratedRegex(@"^\d{8}-\d{6}F(_\d{8}-\d{6}[DI])?$")]
    private static partial Regex Label();
}
