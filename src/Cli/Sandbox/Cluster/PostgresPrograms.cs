using System.Globalization;
using Patroni.Raft.Linux.Isolation;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>Finds the PostgreSQL installation for a sandbox.</summary>
internal static class PostgresPrograms
{
    private static readonly string[] Needed = ["postgres", "initdb", "pg_controldata", "pg_basebackup", "pg_rewind"];

    /// <summary>The given directory, else the first one in PATH, else the newest packaged version.</summary>
    /// <exception cref="CliException">The given directory has no server.</exception>
    /// <exception cref="IOException">No server is installed.</exception>
    public static string Find(string? given, NodeAccount account)
    {
        if (given is not null)
        {
            return given.Length > 0 && HasServer(given) ? Path.GetFullPath(given)
                : throw new CliException($"Invalid value for '--bin-dir': '{given}' does not contain all of {string.Join(", ", Needed)}.", 2);
        }
        IEnumerable<string> path = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Where(Path.IsPathRooted);
        IEnumerable<string> packaged = Versions("/usr/lib/postgresql", "").Concat(Versions("/usr", "pgsql-"))
            .OrderByDescending(static found => found.Version).Select(static found => found.Directory);
        return path.Concat(packaged).FirstOrDefault(directory => HasServer(directory) && account.CanReach(directory))
            ?? throw new IOException("PostgreSQL was not found in PATH, /usr/lib/postgresql or /usr/pgsql-*. Install the server, or use --bin-dir");
    }

    private static bool HasServer(string directory) => Needed.All(program => File.Exists(Path.Combine(directory, program)));

    private static IEnumerable<(int Version, string Directory)> Versions(string parent, string prefix)
    {
        foreach (string directory in Directory.Exists(parent) ? Directory.GetDirectories(parent, prefix + "*") : [])
        {
            if (int.TryParse(Path.GetFileName(directory)[prefix.Length..], NumberStyles.None, CultureInfo.InvariantCulture, out int version))
                yield return (version, Path.Combine(directory, "bin"));
        }
    }
}
