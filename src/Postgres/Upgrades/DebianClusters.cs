using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>
/// The clusters of Debian's postgresql-common, which are the directories <c>/etc/postgresql/VERSION/NAME</c> with a postgresql.conf.
/// pg_dropcluster, which a purge of the package runs, deletes whatever data directory that file names.
/// </summary>
/// <param name="config">The member's separate configuration directory, or null.</param>
internal sealed class DebianClusters(string? config)
{
    /// <summary>The directory with a subdirectory for each version.</summary>
    public const string Registry = "/etc/postgresql";

    private const string MainFile = "postgresql.conf";
    private const uint FirstUserObject = 16384;
    private static readonly EnumerationOptions Readable = new() { IgnoreInaccessible = true };

    /// <summary>The configuration directories that name a data directory.</summary>
    public string[] Naming(string data) =>
    [
        .. from root in new[] { Registry, VersionOf(config) is null ? null : Path.GetDirectoryName(Path.GetDirectoryName(config)) }.Distinct()
           from cluster in Below(root)
           where DataOf(cluster) is { } named && IsSame(named, data)
           select cluster,
    ];

    /// <summary>Whether a registered cluster with tables is configured for another port.</summary>
    public static bool HasDataOnAnotherPort(string registry, int port) => Below(registry).Any(cluster =>
        DataOf(cluster) is { } data && Directory.Exists(data)
        && (UserFileTrial.ValueOf(Path.Combine(cluster, MainFile), "port") ?? "5432") != $"{port}"
        && !IsUnused(data, VersionOf(cluster)!.Value));

    /// <summary>Hides from Debian's tools every other configuration that names the data in use. A rollback writes the file again.</summary>
    public void Disown(string data)
    {
        foreach (string cluster in Naming(data).Where(cluster => !IsSame(cluster, config ?? data) && !IsSame(cluster, data))) Disable(cluster);
    }

    /// <summary>The directories of a cluster that the new version's package has created at these paths, if that cluster has no tables.</summary>
    public string[] Unused(int major, string data, string? newConfig)
    {
        IEnumerable<string> atData = IsUnused(data, major) ? [.. Naming(data), data] : [];
        IEnumerable<string> atConfig = newConfig is not null && DataOf(newConfig) is { } own && IsUnused(own, major) ? [newConfig, own] : [];
        return [.. atConfig.Union(atData)];
    }

    /// <summary>Stops that cluster, and renames its directories. Nothing is deleted.</summary>
    public static async Task SetAsideAsync(string[] directories)
    {
        foreach (string directory in directories)
            if (!await UpgradeServers.StopAsync(directory)) throw new IOException($"the unused server in {directory} does not shut down. Stop it and try again");
        foreach (string directory in directories)
        {
            string aside = UpgradeLayout.FreePath(directory + ".unused");
            Directory.Move(directory, aside);
            if (DataOf(aside) is not null) Disable(aside);
        }
    }

    /// <summary>The version whose package owns a configuration directory, or null.</summary>
    public static int? VersionOf(string? cluster) => int.TryParse(Path.GetFileName(Path.GetDirectoryName(cluster)), out int version) ? version : null;

    private static IEnumerable<string> Below(string? registry) => !Directory.Exists(registry) ? []
        : Directory.GetDirectories(registry, "*", Readable).SelectMany(static version => Directory.GetDirectories(version, "*", Readable))
            .Where(static cluster => VersionOf(cluster) is not null);

    private static void Disable(string cluster)
    {
        File.Move(Path.Combine(cluster, MainFile), Path.Combine(cluster, MainFile + ".disabled"), overwrite: true);
        DurableFile.FsyncDirectory(cluster);
    }

    private static string? DataOf(string cluster) => Path.Combine(cluster, MainFile) is var file && Libc.Access(file, 4) == 0
        ? (UserFileTrial.ValueOf(file, "data_directory") ?? new FileInfo(Path.Combine(cluster, "pgdata")).LinkTarget)?.TrimEnd('/')
        : null;

    private static bool IsSame(string one, string other) => (Libc.RealPath(one) ?? one) == (Libc.RealPath(other) ?? other);

    /// <summary>A database, a table or a tablespace gets its file at once, even while the server runs.</summary>
    private static bool IsUnused(string data, int major) => DurableFile.TryRead(Path.Combine(data, "PG_VERSION"))?.Trim() == $"{major}"
        && !AttachedDirectories.Links(data).Any() && Directory.GetFiles(data, "patroni.*").Length == 0 && Directory.GetFiles(data, "*.signal").Length == 0
        && !new DirectoryInfo(Path.Combine(data, "base")).EnumerateFileSystemInfos("*", SearchOption.AllDirectories)
            .Any(static entry => uint.TryParse(entry.Name, out uint id) && id >= FirstUserObject);
}
