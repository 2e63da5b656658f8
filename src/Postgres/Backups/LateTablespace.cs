using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Backups;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>
/// A tablespace that the primary has or had, and that a backup lacks. The WAL of its creation names the live directory,
/// so a recovery from that backup cannot pass the creation on a machine of the cluster.
/// </summary>
/// <param name="Location">The directory.</param>
/// <param name="Since">When this member got the tablespace. It was created then, or earlier on another member.</param>
/// <param name="Backup">The backup.</param>
public sealed record LateTablespace(string Location, DateTimeOffset Since, StoredBackup Backup)
{
    /// <summary>Whether a recovery on the primary's machine can create tablespaces, because it can harm no live one.</summary>
    public static bool CanBeCreated(PostgresSettings settings) => !TablespaceRecord.Live(settings).Any();

    /// <summary>Compares each tablespace with the last of some backups that began before it existed.</summary>
    /// <param name="settings">The primary.</param>
    /// <param name="tool">The repository.</param>
    /// <param name="backups">The backups, newest first.</param>
    /// <param name="cancellation">Ends the reading.</param>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    public static async Task<List<LateTablespace>> FindAsync(
        PostgresSettings settings, PgBackRest tool, IReadOnlyList<StoredBackup> backups, CancellationToken cancellation)
    {
        List<LateTablespace> late = [];
        Dictionary<string, StoredBackup?> details = [];
        foreach ((string oid, DateTimeOffset since, string location) in TablespaceRecord.Read(settings))
        {
            // The start of a backup is rounded down.
            if (backups.FirstOrDefault(backup => backup.Started.AddSeconds(1) <= since) is not { } before) continue;
            if (!details.ContainsKey(before.Label)) details[before.Label] = await tool.ReadDetailsAsync(before.Label, cancellation);
            if (details[before.Label]?.Tablespaces.Contains(oid) == false) late.Add(new(location, since, before));
        }
        return late;
    }
}
