using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Backups;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>
/// A tablespace of the primary that a backup lacks. The WAL of its creation names the live directory, so a recovery
/// from that backup cannot pass the creation on a machine of the cluster.
/// </summary>
/// <param name="Location">The directory.</param>
/// <param name="Since">When this member got the tablespace. It was created then, or earlier on another member.</param>
/// <param name="Backup">The backup.</param>
public sealed record LateTablespace(string Location, DateTimeOffset Since, StoredBackup Backup)
{
    /// <summary>Compares each tablespace with the last of some backups that began before it existed.</summary>
    /// <param name="dataDir">The data directory of the primary.</param>
    /// <param name="tool">The repository.</param>
    /// <param name="backups">The backups, newest first.</param>
    /// <param name="cancellation">Ends the reading.</param>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    public static async Task<List<LateTablespace>> FindAsync(
        string dataDir, PgBackRest tool, IReadOnlyList<StoredBackup> backups, CancellationToken cancellation)
    {
        List<LateTablespace> late = [];
        Dictionary<string, StoredBackup?> details = [];
        foreach ((string link, string location, _) in AttachedDirectories.Links(dataDir).Where(static link => !link.IsWal))
        {
            DateTimeOffset since = new FileInfo(link).LastWriteTimeUtc;
            // The start of a backup is rounded down.
            if (backups.FirstOrDefault(backup => backup.Started.AddSeconds(1) <= since) is not { } before) continue;
            if (!details.ContainsKey(before.Label)) details[before.Label] = await tool.ReadDetailsAsync(before.Label, cancellation);
            if (details[before.Label]?.Tablespaces.Contains(Path.GetFileName(link)) == false) late.Add(new(location, since, before));
        }
        return late;
    }
}
