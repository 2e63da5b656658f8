using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>The work after a change of the major version, beside the running server.</summary>
public static class UpgradeFollowUp
{
    private static readonly ProgressLimit HookLimit = new("post_upgrade", TimeSpan.FromMinutes(10)), AnalyzeLimit = new("ANALYZE", TimeSpan.FromMinutes(5));

    /// <summary>Upgrades the stanza of the repository, and runs <c>postgresql.post_upgrade</c>.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static async Task RunHookAsync(PostgresSettings settings, VersionChange change, bool isPrimary, CancellationToken cancellation)
    {
        if (settings.Repository is { } repository)
        {
            var tool = new PgBackRest(repository);
            tool.Configure(settings.DataDir);
            tool.ClearSpool();
            if (isPrimary) await tool.RunAsync(["--no-online", "stanza-upgrade"], cancellation);
        }
        string[] arguments = [$"--scope={settings.Scope}", $"--role={(isPrimary ? "primary" : "replica")}", $"--old-version={change.From}",
            $"--new-version={change.To}", $"--old-datadir={change.OldDataDir}", $"--datadir={settings.DataDir}"];
        if (await HookCommand.RunAsync(settings.PostUpgrade, Timeout.InfiniteTimeSpan, cancellation, HookLimit, arguments) is { } failure)
            throw new IOException(failure);
    }

    /// <summary>Rebuilds the planner statistics, and returns a line for each extension that can be updated.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static async Task<string> AnalyzeAsync(PostgresSettings settings, int major, Action<string> reportStalled, CancellationToken cancellation)
    {
        List<string> findings = await PlannerStatistics.RebuildAsync(settings, major, AnalyzeLimit with { Report = reportStalled }, cancellation);
        return string.Join('\n', [.. findings, .. await AdviseOnExtensionsAsync(settings, cancellation)]);
    }

    /// <summary>What to do for each extension whose version is not the default. Some, such as pgaudit, ship no update scripts.</summary>
    internal static async Task<List<string>> AdviseOnExtensionsAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        const string Outdated = """
            SELECT quote_ident(name), installed_version, default_version, EXISTS (
              SELECT FROM pg_extension_update_paths(name) WHERE source = installed_version AND target = default_version AND path IS NOT NULL
            )::text
            FROM pg_available_extensions WHERE installed_version <> default_version ORDER BY 1
            """;
        List<string> advice = [];
        foreach ((string database, List<string[]>? rows, VisitFailure? failure) in
            await OldCluster.QueryEachAsync(settings, Outdated, cancellation))
        {
            if (failure is not null)
            {
                advice.Add($"the extensions of the database {database} were not checked, because {failure.Cause}. "
                    + "Compare their versions in pg_available_extensions");
            }
            advice.AddRange((rows ?? []).Select(row => row[3] == "true"
                ? $"in the database {database}, run ALTER EXTENSION {row[0]} UPDATE (from {row[1]} to {row[2]})"
                : $"in the database {database}, {row[0]} has no update path from {row[1]} to {row[2]}; unless it stores data, "
                    + $"run DROP EXTENSION {row[0]}; CREATE EXTENSION {row[0]}"));
        }
        return advice;
    }

    /// <summary>Deletes the directories that the switch has set aside.</summary>
    /// <exception cref="IOException">One is in use again, or cannot be deleted.</exception>
    public static void RemoveOld(UpgradeLayout layout, UpgradeRecord record, int major, CancellationToken cancellation)
    {
        new DebianClusters(layout.Old.ConfigDir?.TrimEnd('/')).Disown(layout.Data);
        // Earlier releases recorded directories in tablespaces, which a rollback fills again.
        foreach (string directory in record.OldDirectories.Where(path => !Path.GetFileName(path).StartsWith($"PG_{major}_", StringComparison.Ordinal)))
        {
            cancellation.ThrowIfCancellationRequested();
            if (!InstanceProcesses.Scan(directory).All.IsEmpty)
                throw new IOException($"{directory} is in use, and was not deleted; stop the server that runs in it");
            if (LiveData.Contains(directory, layout.Old.EffectiveConfigDir) || LiveData.Contains(directory, layout.Old.StateDirectory)
                || !LiveData.TryDeleteDurably(directory, layout.Data))
                throw new IOException($"{directory} was not deleted, because a setting or a symbolic link of {layout.Data} leads into it; move those files out");
        }
    }
}
