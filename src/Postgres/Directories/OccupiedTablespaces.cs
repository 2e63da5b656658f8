using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Lets pg_basebackup fill tablespace locations that still hold the files of another major version. pg_basebackup needs an
/// empty directory, and the files cannot leave a mount point. The copy therefore goes into a subdirectory, and is moved up.
/// </summary>
internal static class OccupiedTablespaces
{
    /// <summary>The beginning of the names of the agent's subdirectories in a location.</summary>
    public const string Prefix = "patroni-raft";

    private const string Incoming = Prefix + ".clone";

    /// <summary>Whether a location has entries, of which none can belong to a server of this version.</summary>
    public static bool IsOccupied(string location, int major) => Directory.Exists(location)
        && new DirectoryInfo(location).GetFileSystemInfos() is { Length: > 0 } entries
        && entries.All(entry => entry.Name == "lost+found" || entry.Name.StartsWith(Prefix + ".", StringComparison.Ordinal)
            || (entry.Name.StartsWith("PG_", StringComparison.Ordinal) && !entry.Name.StartsWith($"PG_{major}_", StringComparison.Ordinal)));

    /// <summary>The option that redirects the source's tablespace. pg_basebackup uses the first mapping that matches.</summary>
    public static ToolOption Redirect(string source, string location, string dataDir)
    {
        string incoming = Path.Combine(location, Incoming);
        LiveData.TryDelete(incoming, dataDir);
        return new("tablespace-mapping", string.Join('=', new[] { source, incoming }.Select(static path => path.Replace("=", @"\=", StringComparison.Ordinal))));
    }

    /// <summary>Moves the redirected tablespaces of a complete copy to their locations.</summary>
    public static void Settle(string dataDir)
    {
        foreach ((string link, string incoming, _) in AttachedDirectories.Links(dataDir).Where(static link => Path.GetFileName(link.Target) == Incoming))
        {
            string location = Path.GetDirectoryName(incoming)!;
            File.Delete(link);
            File.CreateSymbolicLink(link, location);
            foreach (string version in Directory.GetDirectories(incoming)) Directory.Move(version, Path.Combine(location, Path.GetFileName(version)));
            Directory.Delete(incoming);
            DurableFile.FsyncDirectory(location);
        }
    }
}
