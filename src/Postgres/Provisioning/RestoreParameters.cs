using System.Collections.Immutable;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>The postgresql.conf of a restored copy: the defaults, except for what PostgreSQL needs to replay and read the data.</summary>
internal static class RestoreParameters
{
    private const string Libraries = "shared_preload_libraries";

    /// <summary>The text of the file.</summary>
    /// <param name="settings">The instance in use.</param>
    /// <param name="control">The control file of the copy.</param>
    internal static string Render(PostgresSettings settings, ControlData control)
    {
        ServerFiles files = ServerFiles.Read(settings) ?? new(control.MajorVersion, IsStandby: false);
        ImmutableSortedDictionary<string, string> inForce = ServerLayers.Plain(ServerLayers.Resolve(settings, files));
        // Extensions can have their own WAL records and table access methods. Their parameters have a dot in the name.
        var result = ServerParameters.Of(
            inForce.Where(static one => one.Key.Contains('.') || one.Key.ToLowerInvariant() is Libraries or PreloadLibraries.PathName)).ToBuilder();
        foreach ((RefusedParameter missing, string installed) in PreloadLibraries.Check(result, settings.Binary("postgres"), control.MajorVersion))
            result[missing.Name] = installed;
        // Job schedulers and subscriptions would change the restored data, or act on production systems a second time.
        // A recovery without hot_standby does not need the primary's value.
        result["max_worker_processes"] = "0";
        long twoSegmentsMb = control.WalSegmentSizeBytes >> 19;
        result["min_wal_size"] = $"{Math.Max(80, twoSegmentsMb)}MB";
        result["max_wal_size"] = $"{Math.Max(1024, twoSegmentsMb)}MB";
        result["lc_messages"] = "C";
        return string.Concat(result.Select(static one => $"{one.Key} = {PostgresqlConf.Quote(one.Value)}\n"));
    }
}
