using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The file beside postgresql.conf with the settings that the agent overrides for a short time.</summary>
/// <param name="settings">The instance.</param>
public sealed class ArchiveOverrides(PostgresSettings settings)
{
    /// <summary>Its name.</summary>
    public const string FileName = "patroni.raft.archive.conf";

    /// <summary>Suspends <c>restore_command</c>.</summary>
    public const string NoRestore = "restore_command = ''";

    /// <summary>Makes PostgreSQL delete old segments. Recycling would overwrite the hard links of the WAL backlog.</summary>
    public const string NoRecycling = "wal_recycle = off";

    // Actions and background work write at the same time. A reader must not see a line before its reload was requested.
    private static readonly Lock Gate = new();

    private string FilePath => Path.Combine(settings.EffectiveConfigDir, FileName);

    /// <summary>Whether a line is in the file.</summary>
    public bool Has(string line)
    {
        lock (Gate) return DurableFile.ReadOrNull(FilePath)?.Contains(line, StringComparison.Ordinal) == true;
    }

    /// <summary>Adds or removes a line, and calls <paramref name="reload"/> if that changed the file.</summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Set(string line, bool isWanted, Action? reload = null)
    {
        lock (Gate)
        {
            if (Has(line) == isWanted) return;
            Write(new[] { NoRestore, NoRecycling }.Where(other => other == line ? isWanted : Has(other)));
            reload?.Invoke();
        }
    }

    /// <summary>PostgreSQL logs a missing file at every reload.</summary>
    internal void MakeMissing()
    {
        lock (Gate)
            if (!File.Exists(FilePath)) Write([]);
    }

    private void Write(IEnumerable<string> lines) =>
        DurableFile.Write(FilePath, string.Join('\n', [UserFiles.HeaderStart, .. lines, ""]), DataFileMode.Of(settings.DataDir));
}
