using Npgsql;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>Rebuilds the planner statistics after a major upgrade. vacuumdb omits partitioned and foreign tables, and ends at its first error.</summary>
internal static class PlannerStatistics
{
    /// <summary>Returns the findings, which name each table that could not be analyzed.</summary>
    /// <param name="settings">The primary.</param>
    /// <param name="major">Its version.</param>
    /// <param name="limit">Ends a session that waits without progress, such as for the server of a foreign partition.</param>
    /// <param name="cancellation">Ends the work.</param>
    public static async Task<List<string>> RebuildAsync(PostgresSettings settings, int major, ProgressLimit limit, CancellationToken cancellation)
    {
        string kinds = await RunVacuumdbAsync(settings, major, limit, cancellation) ? "'p', 'f'" : "'p', 'f', 'r', 'm'";
        List<string> findings = ["the planner statistics are rebuilt"];
        // Before version 18, ANALYZE of a partitioned table includes all levels below it.
        foreach ((string database, List<string[]>? tables, VisitFailure? failure) in await OldCluster.QueryEachAsync(settings, $"""
            SELECT CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN encode(convert_to(format('%I.%I', nspname, relname), 'SQL_ASCII'), 'escape')
                ELSE format('%I.%I', nspname, relname) END, c.oid::text
            FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
            WHERE c.oid >= 16384 AND relkind IN ({kinds}) AND relpersistence <> 't' AND (relkind <> 'p' OR NOT relispartition OR {major} >= 18)
                AND (relkind IN ('r', 'm') OR NOT EXISTS (SELECT FROM pg_statistic WHERE starelid = c.oid)
                    OR c.oid IN (SELECT stxrelid FROM pg_statistic_ext))
            ORDER BY relkind = 'f', 1
            """, cancellation))
        {
            // Clients write again, so a busy or dropped database must not fail the upgrade.
            if (failure is not null) findings.Add($"the database {database} may lack statistics, because {failure.Cause}. Run ANALYZE in it");
            foreach (string[] table in tables ?? [])
            {
                // The name may not be valid in the agent's encoding, and the table may have been dropped meanwhile.
                string sql = $"DO $$ BEGIN EXECUTE (SELECT coalesce(min('ANALYZE {(major >= 18 ? "ONLY " : "")}' || oid::regclass), '') "
                    + $"FROM pg_class WHERE oid = {table[1]}); END $$";
                ProgressLimit named = limit with { Name = $"{limit.Name} of {table[0]} in the database {database}" };
                if (await AnalyzeAsync(settings with { Database = database }, sql, named, cancellation) is { } cause)
                    findings.Add($"in the database {database}, {table[0]} was not fully analyzed ({cause}). Run ANALYZE on it to see the cause");
            }
        }
        return findings;
    }

    /// <summary>Returns the code of the error or warning, or null. Its text can quote a row, and findings are public.</summary>
    private static async Task<string?> AnalyzeAsync(PostgresSettings settings, string sql, ProgressLimit limit, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.Of(settings, null);
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            return await RunAsync(connection, settings, sql, limit, cancellation);
        }
        catch (PostgresException error)
        {
            return $"SQLSTATE {error.SqlState}";
        }
    }

    private static async Task<string?> RunAsync(
        NpgsqlConnection connection, PostgresSettings settings, string sql, ProgressLimit limit, CancellationToken cancellation)
    {
        var session = new ToolSessions(settings);
        using var monitor = ProgressMonitor.OfProgram(connection.ProcessID, limit);
        using var working = CancellationTokenSource.CreateLinkedTokenSource(cancellation, monitor.Hung);
        string? warning = null;
        connection.Notice += (_, said) => warning ??= said.Notice.InvariantSeverity == "WARNING" ? "warning" : null;
        try
        {
            await using var command = new NpgsqlCommand($"SET client_min_messages = warning; SET application_name = '{session.Name}'; {sql}", connection);
            await command.ExecuteNonQueryAsync(working.Token);
            return warning;
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            await session.TerminateAsync(cancellation);
            return $"no progress for {limit.Standstill.TotalSeconds:0} s; check its locks and foreign servers";
        }
    }

    private static async Task<bool> RunVacuumdbAsync(PostgresSettings settings, int major, ProgressLimit limit, CancellationToken cancellation)
    {
        PostgresAddress address = LocalServer.RunningAddress(settings, settings.Superuser);
        using var login = new ToolLogin(settings);
        var sessions = new ToolSessions(settings);
        login.Environment["PGAPPNAME"] = sessions.Name;
        ToolResult result = await Tool.RunAsync(new()
        {
            File = settings.Binary("vacuumdb"),
            // From version 18 on, pg_upgrade keeps most statistics, and the first stage would replace them with coarse ones.
            Arguments = ["--all", "--analyze-in-stages", "--no-password", "--jobs=2", $"--host={address.Host}", $"--port={address.Port}",
                $"--username={settings.Superuser.Username}", .. major >= 18 ? new[] { "--missing-stats-only" } : []],
            WorkingDirectory = "/",
            Environment = login.Environment,
            // An ordinary table can have foreign children too.
            Progress = limit with { Name = "vacuumdb", HasAdvanced = () => sessions.AreWorking() ? true : null },
        }, cancellation: cancellation);
        cancellation.ThrowIfCancellationRequested();
        if (result.TimedOut) await sessions.TerminateAsync(cancellation);
        return result.IsSuccess;
    }
}
