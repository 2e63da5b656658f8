using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>The work after a change of the major version, beside the running server.</summary>
public static class UpgradeFollowUp
{
    private static readonly ProgressLimit HookLimit = new("post_upgrade", TimeSpan.FromMinutes(10));

    /// <summary>Runs <c>postgresql.post_upgrade</c>.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static async Task RunHookAsync(PostgresSettings settings, VersionChange change, bool isPrimary, CancellationToken cancellation)
    {
        string[] arguments = [$"--scope={settings.Scope}", $"--role={(isPrimary ? "primary" : "replica")}", $"--old-version={change.From}",
            $"--new-version={change.To}", $"--old-datadir={change.OldDataDir}", $"--datadir={settings.DataDir}"];
        if (await HookCommand.RunAsync(settings.PostUpgrade, Timeout.InfiniteTimeSpan, cancellation, HookLimit, arguments) is { } failure)
            throw new IOException(failure);
    }

    /// <summary>Rebuilds the planner statistics, and returns a line for each extension that can be updated.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static async Task<string> AnalyzeAsync(PostgresSettings settings, int major, CancellationToken cancellation)
    {
        PostgresAddress address = LocalServer.RunningAddress(settings, settings.Superuser);
        using (var login = new ToolLogin(settings))
        {
            login.Environment["PGOPTIONS"] = SessionOptions.OfSuperuser(major);
            ToolResult result = await Tool.RunAsync(new()
            {
                File = settings.Binary("vacuumdb"),
                // From version 18 on, pg_upgrade keeps most statistics, and the first stage would replace them with coarse ones.
                Arguments = ["--all", "--analyze-in-stages", "--no-password", "--jobs=2", $"--host={address.Host}", $"--port={address.Port}",
                    $"--username={settings.Superuser.Username}", .. major >= 18 ? new[] { "--missing-stats-only" } : []],
                WorkingDirectory = "/",
                Environment = login.Environment,
            }, Timeout.InfiniteTimeSpan, cancellation: cancellation);
            cancellation.ThrowIfCancellationRequested();
            if (!result.IsSuccess) throw new IOException($"vacuumdb failed: {result.Describe()}");
        }
        List<string> findings = ["the planner statistics are rebuilt"];
        await foreach ((string database, List<string[]> rows) in OldCluster.QueryEachAsync(settings,
            "SELECT quote_ident(name), installed_version, default_version FROM pg_available_extensions WHERE installed_version <> default_version ORDER BY 1",
                cancellation))
            findings.AddRange(rows.Select(row => $"in the database {database}, run ALTER EXTENSION {row[0]} UPDATE (from {row[1]} to {row[2]})"));
        return string.Join('\n', findings);
    }

    /// <summary>Deletes the directories that the switch has set aside.</summary>
    /// <exception cref="IOException">One is in use again, or cannot be deleted.</exception>
    public static void RemoveOld(UpgradeLayout layout, UpgradeRecord record, CancellationToken cancellation)
    {
        string?[] used = [layout.Data, layout.Wal, layout.Old.ConfigDir, layout.Old.StateDirectory,
            .. layout.Tablespaces.Select(static tablespace => tablespace.Location)];
        foreach (string directory in record.OldDirectories)
        {
            cancellation.ThrowIfCancellationRequested();
            if (used.Any(path => (path + "/").StartsWith(directory + "/", StringComparison.Ordinal)) || !InstanceProcesses.Scan(directory).All.IsEmpty)
                throw new IOException($"{directory} is in use, and was not deleted; stop the server that runs in it");
            UpgradeLayout.Delete(directory);
        }
    }
}
