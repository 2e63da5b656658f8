using Patroni.Raft.StateMachine.Backups;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Finds the backups that pgBackRest lists although their files are missing or truncated. No file is read.</summary>
public static class LostBackups
{
    private const string Manifest = "backup.manifest";

    /// <summary>For more backups, one listing of everything is cheaper than a process for each backup.</summary>
    private const int MostProcesses = 12;

    /// <summary>The labels of the backups without a directory, and of the examined backups whose directories lack bytes.</summary>
    /// <param name="tool">The repository.</param>
    /// <param name="backups">All backups, oldest first.</param>
    /// <param name="examined">The labels of the backups whose files are listed.</param>
    /// <param name="cancellation">Ends the reading.</param>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    public static async Task<string[]> FindAsync(
        PgBackRest tool, IReadOnlyList<StoredBackup> backups, IReadOnlySet<string> examined, CancellationToken cancellation)
    {
        HashSet<string> directories = [.. await tool.ListBackupsAsync(cancellation)];
        Dictionary<string, Tally> tallies =
            directories.Where(examined.Contains).ToDictionary(static label => label, static _ => new Tally());
        string stanza = $"backup/{tool.Repository.Stanza}";
        if (tallies.Count > MostProcesses)
        {
            await tool.ListAsync(stanza, recurses: true, entry =>
            {
                if (entry.Name.Split('/', 2) is [var label, var name]) tallies.GetValueOrDefault(label)?.Add(entry with { Name = name });
            }, cancellation);
        }
        else
        {
            await Task.WhenAll(tallies.Select(tally =>
                tool.ListAsync($"{stanza}/{tally.Key}", recurses: true, tally.Value.Add, cancellation)));
        }
        return
        [
            .. from backup in backups
               where !directories.Contains(backup.Label) || tallies.GetValueOrDefault(backup.Label)?.Covers(backup) == false
               select backup.Label,
        ];
    }

    /// <summary>The backups that need no lost backup.</summary>
    public static StoredBackup[] Without(IEnumerable<StoredBackup> backups, string[] lost) =>
        [.. backups.Where(backup => !backup.References.Append(backup.Label).Any(lost.Contains))];

    private sealed class Tally
    {
        private bool hasManifest;
        private long bytes;

        public void Add(RepositoryEntry entry)
        {
            hasManifest |= entry.Name == Manifest;
            if (!entry.Name.StartsWith(Manifest, StringComparison.Ordinal)) bytes += entry.Bytes ?? 0;
        }

        public bool Covers(StoredBackup backup) => hasManifest && bytes >= backup.StoredBytes;
    }
}
