using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Finds tablespaces inside the data directory. PostgreSQL only warns when one is created. pg_basebackup then creates the directory
/// twice and fails, and pgBackRest refuses the backup.
/// </summary>
internal static class InnerTablespaces
{
    /// <summary>The cause and the next step for the first location that is inside a data directory, or null.</summary>
    public static string? Describe(IEnumerable<string> locations, string dataDir) =>
        locations.FirstOrDefault(location => Path.IsPathRooted(location) && IsInside(location, dataDir)) is { } inner
            ? $"the tablespace in {inner} is inside the data directory, so clones and backups fail; on the primary, move its "
                + "objects with ALTER ... SET TABLESPACE to a tablespace outside the data directory, and drop it"
            : null;

    private static bool IsInside(string location, string dataDir) =>
        (Libc.RealPath(location) ?? location).StartsWith((Libc.RealPath(dataDir) ?? dataDir).TrimEnd('/') + "/", StringComparison.Ordinal);
}
