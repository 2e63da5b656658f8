using System.Text.RegularExpressions;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Judges pg_basebackup by its progress lines, because its WAL receiver stays busy when the copy hangs.</summary>
internal sealed partial class BaseBackupActivity
{
    private volatile string? latest;
    private volatile bool awaitsSource;
    private string? before;

    /// <summary>Whether the source has accepted the request, but still runs its checkpoint or adds up the sizes of its files.</summary>
    internal bool AwaitsSource() => awaitsSource;

    /// <summary>Takes a line of output.</summary>
    internal void Read(string line)
    {
        if (CloneProgress.Parse(line) is not null) (latest, awaitsSource) = (Finished().IsMatch(line) ? null : line, false);
        else if (line.Contains("waiting for checkpoint", StringComparison.Ordinal)) awaitsSource = true;
    }

    /// <summary>Whether more was copied since the last call; null before the first file and after the last.</summary>
    internal bool? HasAdvanced()
    {
        if (latest is not { } line) return null;
        bool changed = line != before;
        before = line;
        return changed;
    }

    [GeneratedRegex(@" ([0-9]+)/\1 tablespace")]
    private static partial Regex Finished();
}
