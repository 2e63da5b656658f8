using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// The mark of a copy that the agent made and that nobody has started yet. PostgreSQL takes the file for a temporary one of its own: it removes it at every
/// start, and no backup has it (manual, "Backing Up the Data Directory"). So it never speaks of data that came later.
/// </summary>
internal static class FreshCopy
{
    private const string Folder = "base/pgsql_tmp", FileName = "pgsql_tmp.patroni.raft.copy";

    /// <summary>Writes it durably.</summary>
    /// <exception cref="IOException">It may not be on disk.</exception>
    public static void Mark(string dataDir)
    {
        string folder = Path.Combine(dataDir, Folder);
        Directory.CreateDirectory(folder, File.GetUnixFileMode(dataDir));
        DurableFile.Write(Path.Combine(folder, FileName), "", DataFileMode.Of(dataDir));
    }

    /// <summary>Whether a directory is one.</summary>
    public static bool Is(string dataDir) => File.Exists(Path.Combine(dataDir, Folder, FileName));
}
