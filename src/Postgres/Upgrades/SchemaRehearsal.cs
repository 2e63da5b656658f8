using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>
/// Copies the schema of the running primary into the staged cluster, with the commands that pg_upgrade uses (dump.c, pg_upgrade.c).
/// <c>pg_upgrade --check</c> omits this step. The tablespaces get scratch locations, so nothing is written beside the primary's files.
/// </summary>
internal sealed partial class SchemaRehearsal(UpgradeLayout layout, PgUpgrade tool, OldCluster cluster, int to)
{
    private const int Port = 50432;
    private readonly string dumps = Path.Combine(layout.Staged, "rehearsal");
    private readonly ToolSessions sessions = new(layout.Old);

    /// <summary>Runs the rehearsal. The staged cluster is useless afterwards.</summary>
    /// <exception cref="IOException">pg_upgrade would fail.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        long locks = await RequireLocksAsync(cancellation);
        // The rehearsal leaves half of the lock table to the clients. pg_upgrade has the server to itself.
        tool.Jobs = DumpJobs(locks, cluster.DumpLocks, PgUpgrade.MostJobs);
        Directory.CreateDirectory(dumps, UpgradeLayout.OwnerOnly);
        try
        {
            await DumpAsync(DumpJobs(locks / 2, cluster.DumpLocks, PgUpgrade.MostJobs), cancellation);
        }
        catch
        {
            // The backend of a killed dump keeps its locks for as long as it waits for another one.
            await sessions.TerminateAsync(CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
        RelocateTablespaces();
        // The path of a socket is limited to about 100 bytes.
        DirectoryInfo sockets = Directory.CreateTempSubdirectory("pru-");
        bool hasStopped;
        try
        {
            File.AppendAllLines(Path.Combine(layout.Staged, "postgresql.conf"), ["listen_addresses = ''", "fsync = off", "full_page_writes = off",
                "logging_collector = off", $"unix_socket_directories = {PostgresqlConf.Quote(sockets.FullName)}"]);
            await RunAsync("pg_ctl", ["start", "--wait", "--timeout=600", "-D", layout.Staged, "-l", Path.Combine(dumps, "server.log"),
                "-o", $"-p {Port} -b {UpgradeServers.QuietOptions(to)}"], [], $"PostgreSQL {to} does not start for the rehearsal", cancellation);
            await RestoreAsync(sockets.FullName, cancellation);
        }
        finally
        {
            hasStopped = await UpgradeServers.StopAsync(layout.Staged);
            sockets.Delete(recursive: true);
        }
        if (!hasStopped) throw UpgradeServers.NotStopped(layout.Staged);
    }

    /// <summary>How many dumps may run at once, so that even the largest ones together need at most <paramref name="locks"/>.</summary>
    internal static int DumpJobs(long locks, IEnumerable<long> needs, int most) =>
        Enumerable.Range(1, most).LastOrDefault(jobs => needs.OrderDescending().Take(jobs).Sum() <= locks, 1);

    /// <summary>
    /// Returns the size of the lock table, NLOCKENTS of lock.c. A full table fails the transactions of clients. A single
    /// dump may use all of that size, because the table grows further into spare shared memory.
    /// </summary>
    private async Task<long> RequireLocksAsync(CancellationToken cancellation)
    {
        long[] figures = [.. (await OldCluster.QueryAsync(layout.Old, $"""
            SELECT current_setting('{EnforcedParameters.MaxLocks}'),
                sum(setting::int)::text FROM pg_settings
            WHERE name IN ('max_connections', 'max_prepared_transactions', 'autovacuum_max_workers', 'max_worker_processes', 'max_wal_senders')
            """, cancellation))[0].Select(static text => long.Parse(text, CultureInfo.InvariantCulture))];
        (long each, long slots, long needed) = (figures[0], figures[1], cluster.DumpLocks.DefaultIfEmpty().Max());
        if (needed <= each * slots) return each * slots;
        throw new IOException($"the dump of the schema needs {needed} locks, but the lock table is sized for {each * slots}. "
            + $"Run 'patroni-raft edit-config {layout.Old.Scope} --pg {EnforcedParameters.MaxLocks}={each + (needed / slots)}' "
            + $"and 'patroni-raft restart {layout.Old.Scope} --rolling --pending', and run the check again");
    }

    private async Task DumpAsync(int jobs, CancellationToken cancellation)
    {
        PostgresAddress address = LocalServer.RunningAddress(layout.Old, layout.Old.Superuser);
        using var login = new ToolLogin(layout.Old, cluster.InstallUser);
        login.Environment["PGAPPNAME"] = sessions.Name;
        string[] common = [$"--host={address.Host}", $"--port={address.Port}", $"--username={layout.Old.Superuser.Username}", "--no-password",
            "--binary-upgrade", "--quote-all-identifiers", "--no-sync", "--lock-wait-timeout=60000"];
        string[] content = to >= 18 ? ["--no-data", "--sequence-data", "--statistics"] : ["--schema-only"];
        await RunAsync("pg_dumpall", [.. common, "--globals-only", $"--file={dumps}/globals"], login.Environment, "cannot dump the roles", cancellation);
        await EachAsync(cluster.Databases, jobs, (database, stop) => RunAsync("pg_dump", [.. common, .. content, "--format=custom", $"--file={DumpOf(database)}",
            $"--dbname=dbname={Conninfo.Quote(database)}"], login.Environment,
            $"cannot dump the schema of the database {database}. Try again while no session changes or locks its tables", stop), cancellation);
    }

    private async Task RestoreAsync(string sockets, CancellationToken cancellation)
    {
        string[] common = [$"--host={sockets}", $"--port={Port}", $"--username={cluster.InstallUser}"];
        Dictionary<string, string> session = new() { ["PGOPTIONS"] = ToolLogin.OptionsOf(layout.Staged) };
        await RunAsync("psql", [.. common, "--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=on", "--dbname=template1", "--output=/dev/null", $"--file={dumps}/globals"],
            session, $"PostgreSQL {to} cannot restore the roles. Change the role, and run the check again", cancellation);
        // The other restores connect to template1, which this one replaces.
        await RestoreOneAsync("template1", cancellation);
        await EachAsync(cluster.Databases.Except(["template1"]), tool.Jobs, RestoreOneAsync, cancellation);

        Task RestoreOneAsync(string database, CancellationToken cancellation) => RunAsync("pg_restore",
            [.. common, "--create", "--exit-on-error", $"--dbname={(database == "template1" ? "postgres" : "template1")}",
            .. database is "template1" or "postgres" ? new[] { "--clean" } : [],
            .. to >= 17 ? new[] { $"--transaction-size={1000 / tool.Jobs}" } : [], DumpOf(database)],
            session, $"PostgreSQL {to} cannot restore the schema of the database {database}. Change or drop the object, and run the check again", cancellation);
    }

    /// <summary>The text is Latin-1, so that every byte is kept.</summary>
    private void RelocateTablespaces()
    {
        string file = Path.Combine(dumps, "globals");
        File.WriteAllText(file, Tablespace().Replace(File.ReadAllText(file, Encoding.Latin1), statement =>
        {
            Directory.CreateDirectory(Path.Combine(dumps, $"{statement.Index}"));
            // A backend works in its data directory, whose own path may not be valid in the dump's encoding.
            return $"{statement.Groups[1].Value}'/proc/self/cwd/{Path.GetFileName(dumps)}/{statement.Index}'";
        }), Encoding.Latin1);
    }

    private string DumpOf(string database) => Path.Combine(dumps, $"{cluster.Databases.IndexOf(database)}.dump");

    private static Task EachAsync(
        IEnumerable<string> databases, int jobs, Func<string, CancellationToken, Task> work, CancellationToken cancellation) =>
        Parallel.ForEachAsync(databases, new ParallelOptions { MaxDegreeOfParallelism = jobs, CancellationToken = cancellation },
            (database, stop) => new(work(database, stop)));

    private async Task RunAsync(string program, string[] arguments, Dictionary<string, string> environment, string failure, CancellationToken cancellation)
    {
        ChildSpec spec = tool.Spec(program, arguments);
        var scratch = new UpgradeServers(layout.Staged);
        Func<bool> isServerWorking = environment.ContainsKey("PGAPPNAME") ? sessions.AreWorking : scratch.AreWorking;
        ToolResult result = await Tool.RunAsync(spec with
        {
            Environment = spec.Environment.Concat(environment).ToDictionary(),
            // The failure of a marked program would kill the programs that run beside it.
            WritesTo = null,
            Progress = spec.Progress! with { HasAdvanced = () => isServerWorking() ? true : null },
        }, cancellation: cancellation);
        cancellation.ThrowIfCancellationRequested();
        if (result.IsSuccess) return;
        string log = Path.Combine(layout.Old.StateDirectory, "pg_upgrade.log");
        DurableFile.Write(log, $"{result.Output}\n{DurableFile.Tail(Path.Combine(dumps, "server.log"), 1 << 16)}");
        throw new IOException($"{failure}: {Summarize(result)} (see {log})");
    }

    /// <summary>The error and the name of the object. The statement can contain a password, and the result of an operation is public.</summary>
    private static string Summarize(ToolResult result)
    {
        string[] lines = result.Output.Split('\n', StringSplitOptions.TrimEntries);
        string? error = lines.FirstOrDefault(static line => line.Contains("error: ", StringComparison.OrdinalIgnoreCase));
        string? hint = lines.FirstOrDefault(static line => line.StartsWith("HINT:", StringComparison.Ordinal));
        string? statement = lines.Select(static line => Created().Match(line).Value).FirstOrDefault(static found => found.Length > 0);
        return string.Join("; ", new[] { statement, error ?? result.Error ?? result.Exit.ToString(), hint }.OfType<string>());
    }

    [GeneratedRegex(@"\b(CREATE|ALTER) [A-Z ]+(""[^""]*""\.?)+")]
    private static partial Regex Created();

    [GeneratedRegex("""^(CREATE TABLESPACE (?:"[^"]*")+ OWNER (?:"[^"]*")+ LOCATION ) ?E?(?:'[^']*')+""", RegexOptions.Multiline)]
    private static partial Regex Tablespace();
}
