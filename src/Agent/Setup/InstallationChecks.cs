using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Rehearsals;
using Patroni.Raft.Postgres.Setup;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Agent.Setup;

/// <summary>
/// Checks that this machine has what the cluster's databases need. <c>join</c> runs the checks before the clone, and
/// <c>doctor</c> has each member run them.
/// </summary>
public static class InstallationChecks
{
    /// <summary>Compares the installed server with the needs of a running one.</summary>
    public static IEnumerable<Finding> Run(Installation installed, ServerInventory server)
    {
        int major = server.Version / 10_000, minor = server.Version % 10_000;
        string here = $"PostgreSQL {installed.Major}.{installed.Minor} in {installed.BinDirectory}";
        yield return installed.Major != major ? new("postgres-version", Failed, $"the cluster runs PostgreSQL {major}, but this is {here}")
            : installed.Minor != minor ? new("postgres-version", Warning, $"{here} differs from the running version {major}.{minor}")
            : new("postgres-version", Ok, here);
        if (installed.Major != major) yield break;

        yield return installed.MissingExtensions(server) switch
        {
            null => NotChecked("extensions", $"the extension directory of {installed.BinDirectory} was not found"),
            [] when server.UnreadDatabases > 0 => NotChecked("extensions",
                $"{server.UnreadDatabases} databases were locked, refused the agent or were not read in time; run the command again, "
                    + "and it continues with those databases. If the number stays, check pg_locks and pg_hba.conf"),
            [] => new("extensions", Ok, "all extensions in use are installed"),
            var missing => new("extensions", Failed,
                $"install these extensions: {string.Join(", ", missing.Select(name => $"{name} (used in the database {server.Extensions[name]})"))}"),
        };
        yield return Of("libraries", "all preloaded libraries are installed", Failed, List("", installed.MissingLibraries(server)));
        yield return Of("locales", "all locales in use are installed", Failed,
            List("install these locales, for example with locale-gen: ", server.Locales.Where(static name => !HostCalls.HasLocale(name))));
        if (server.Settings["ssl"] != "on") yield break;

        // A relative path is inside the data directory, which is cloned.
        IEnumerable<string> files = StartFiles.TlsFilesIn(server.Settings).Where(Path.IsPathRooted);
        yield return Of("certificates", "the TLS files of PostgreSQL exist", Failed,
            List("PostgreSQL has ssl = on, and needs these files: ", files.Where(StartFiles.IsUnreadable)));
    }

    private static string? List(string lead, IEnumerable<string> items) => string.Join(", ", items) is { Length: > 0 } text ? lead + text : null;
}
