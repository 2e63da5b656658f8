using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>Runs initdb and pg_upgrade in the working directory. Their servers accept no client and archive nothing.</summary>
public sealed class PgUpgrade
{
    private readonly UpgradeLayout layout;
    private readonly int to;

    private PgUpgrade(UpgradeLayout layout, int to, string binDir) =>
        (this.layout, this.to, New) = (layout, to, layout.Old with { BinDir = binDir, DataDir = layout.Staged });

    /// <summary>The settings of the staged cluster.</summary>
    internal PostgresSettings New { get; }

    private PostgresSettings Old => layout.Old;

    internal static int MostJobs => Math.Min(Environment.ProcessorCount, 8);

    /// <summary>
    /// The number of databases that are dumped or restored at the same time. The rehearsal lowers it to what the lock table
    /// holds. A larger lock table is no remedy, because after a rollback the standbys could not replay that change.
    /// </summary>
    internal int Jobs
    {
        get => DurableFile.ReadOrNull(JobsFile) is { } text ? int.Parse(text, CultureInfo.InvariantCulture) : MostJobs;
        set => DurableFile.Write(JobsFile, $"{value}");
    }

    private string JobsFile => Path.Combine(layout.Work, "jobs");

    /// <summary>Names the role that created the cluster, as which pg_upgrade must run.</summary>
    private string InstallUserFile => Path.Combine(layout.Work, "install-user");

    /// <summary>Finds the programs of the new version.</summary>
    /// <exception cref="IOException">They are not installed.</exception>
    public static async Task<PgUpgrade> OfAsync(UpgradeLayout layout, int from, int to, string? binDir, CancellationToken cancellation) =>
        new(layout, to, await layout.FindProgramsAsync(from, to, binDir, cancellation));

    /// <summary>Deletes the new version's files, and enables the old data directory. No server has run on the linked files for a client.</summary>
    /// <param name="layout">The directories.</param>
    /// <param name="record">What was begun in them.</param>
    public static async Task DiscardAsync(UpgradeLayout layout, UpgradeRecord record)
    {
        // After a conversion, clients wait for the old version.
        if (!await UpgradeServers.StopAsync(layout.Staged) && record.Stage < UpgradeStage.Converting) throw UpgradeServers.NotStopped(layout.Staged);
        if (record.Stage >= UpgradeStage.Converting) Enable(layout);
        DeleteStaged(layout, record);
        LiveData.TryDeleteDurably(layout.Work, layout.Data);
    }

    /// <summary>Converts the stopped primary, and writes the manifest.</summary>
    /// <param name="shutdown">The shutdown checkpoint that the standbys replay.</param>
    /// <param name="slots">The permanent slots.</param>
    /// <param name="cancellation">Stops pg_upgrade and its servers.</param>
    /// <returns>The control data of the new cluster.</returns>
    /// <exception cref="IOException">It failed.</exception>
    public async Task<ControlData> ConvertAsync(Lsn shutdown, ImmutableArray<PermanentSlot> slots, CancellationToken cancellation)
    {
        ControlData old = await ReadControlAsync(Old, cancellation);
        if (old.State != ClusterRunState.ShutDown || old.CheckpointLocation.Value != shutdown.Value)
            throw new IOException("PostgreSQL has run since the shutdown checkpoint that the standbys have");
        string configuration = Path.Combine(layout.Work, "old.conf"), hba = Path.Combine(layout.Work, "old_hba.conf");
        // PostgreSQL 17.0 to 17.5 do not start for pg_upgrade if a file sets max_slot_wal_keep_size.
        File.WriteAllText(configuration, UserFileTrial.Without(UserFileTrial.Read(new UserFiles(Old).Configuration), ["max_slot_wal_keep_size"]));
        File.WriteAllText(hba, "local all all trust\n");
        string options = $"-c config_file='{configuration}' -c hba_file='{hba}' -c archive_mode=off -c synchronous_standby_names= -c ssl=off "
            + "-c logging_collector=off -c shared_buffers=128MB -c huge_pages=off" + (old.MajorVersion >= 17 ? " -c synchronized_standby_slots=" : "");
        var reusable = new ReusableFiles(layout.Data, UpgradeManifest.RelationFiles(layout, old.MajorVersion));
        await reusable.AwaitNextTimestampAsync(cancellation);
        // One syncfs() is faster than the fsync() of every file.
        bool syncsAtOnce = to >= 15;
        await RunAsync(
            ["--old-datadir", layout.Data, "--old-options", $"{options} {UpgradeServers.QuietOptions(old.MajorVersion)}",
            "--username", DurableFile.ReadOrNull(InstallUserFile) ?? Old.Superuser.Username, .. syncsAtOnce ? new[] { "--no-sync" } : []],
            new() { ["PGOPTIONS"] = ToolLogin.OptionsOf(layout.Data) }, isCheck: false, cancellation);
        // pg_upgrade copies logical slots only from version 17 on. A slot that is created after the start would miss the first changes.
        foreach (PermanentSlot slot in slots.Where(slot =>
            slot.IsLogical && old.MajorVersion < 17 && Directory.Exists(Path.Combine(layout.Data, "pg_replslot", slot.Name))))
        {
            await RunSqlAsync(slot.Database, $"SELECT pg_create_logical_replication_slot({Text(slot.Name)}, {Text(slot.Plugin)}"
                + $"{(to >= FeedCopies.CopyingMajor ? ", failover => true" : "")})", [], cancellation);
        }
        ControlData made = await ReadControlAsync(New, cancellation);
        if (made.State != ClusterRunState.ShutDown) throw new IOException("the new cluster was not shut down cleanly");
        // The sync waits for the disk, and the manifest only reads the staged files. Both end before the result is recorded.
        await Task.WhenAll(syncsAtOnce ? Task.Run(layout.SyncStaged, cancellation) : Task.CompletedTask,
            Task.Run(() => UpgradeManifest.Write(layout, reusable, made, cancellation), cancellation));
        return made;
    }

    /// <summary>Creates the empty new cluster with the properties of the old one.</summary>
    internal async Task InitializeAsync(ControlData old, OldCluster cluster, CancellationToken cancellation)
    {
        DeleteStaged(layout, major: null);
        DurableFile.Write(InstallUserFile, cluster.InstallUser);
        List<string> arguments = ["--pgdata", layout.Staged, "--username", cluster.InstallUser, "--auth=trust", "--locale=C", "--no-sync",
            $"--encoding={cluster.Encoding}", $"--lc-collate={cluster.Collate}", $"--lc-ctype={cluster.Ctype}", $"--wal-segsize={old.WalSegmentSizeBytes >> 20}"];
        if (old.DataChecksums) arguments.Add("--data-checksums");
        else if (to >= 18) arguments.Add("--no-data-checksums");
        if (File.GetUnixFileMode(layout.Data).HasFlag(UnixFileMode.GroupRead)) arguments.Add("--allow-group-access");
        // A standby only tries its settings in this cluster.
        if (!cluster.IsStandby && layout.StagedWal is { } wal) arguments.Add($"--waldir={wal}");
        ToolResult result = await Tool.RunAsync(Spec("initdb", arguments), cancellation: cancellation);
        if (!result.IsSuccess) throw new IOException($"initdb of PostgreSQL {to} failed: {result.Describe()}");

        // The schema may need these limits and libraries. Standbys need the wal_level with which the new cluster ran last.
        IEnumerable<KeyValuePair<string, string>> parameters = EnforcedParameters.Configured(Old, to)
            .Where(static parameter => !EnforcedParameters.IsAgentOnly(parameter.Key))
            .Concat(Old.Parameters.Where(static parameter => parameter.Key.Contains('.') || parameter.Key == "max_active_replication_origins"))
            .Concat(cluster.Libraries);
        File.AppendAllLines(Path.Combine(layout.Staged, "postgresql.conf"),
            parameters.Select(static pair => $"{pair.Key} = {PostgresqlConf.Quote(pair.Value)}"));
    }

    /// <summary>
    /// Runs <c>pg_upgrade --check</c> against the running primary. pg_upgrade tries to start and stop a server in the old directory, and
    /// takes the address from postmaster.pid. So it gets a stand-in directory, whose postmaster.pid has the agent's own way in.
    /// </summary>
    internal async Task CheckAsync(string installUser, CancellationToken cancellation)
    {
        string standIn = Path.Combine(layout.Work, "check");
        foreach (string directory in "base global pg_multixact pg_subtrans pg_tblspc pg_twophase pg_wal pg_xact".Split(' '))
            Directory.CreateDirectory(Path.Combine(standIn, directory));
        foreach (string file in new[] { "PG_VERSION", "global/pg_control" }) File.Copy(Path.Combine(layout.Data, file), Path.Combine(standIn, file));
        PostgresAddress address = LocalServer.RunningAddress(Old, Old.Superuser);
        File.WriteAllText(Path.Combine(standIn, PostmasterPidFile.FileName), $"{int.MaxValue}\n{standIn}\n1\n{address.Port}\n{address.Host}\n");
        using var login = new ToolLogin(Old, installUser);
        try
        {
            await RunAsync(["--check", "--old-datadir", standIn, "--username", Old.Superuser.Username, $"--old-port={address.Port}",
                $"--new-port={(address.Port == 50432 ? 50433 : 50432)}"], login.Environment, isCheck: true, cancellation);
        }
        catch (IOException) when (installUser != Old.Superuser.Username && File.Exists(Path.Combine(layout.Staged, "postmaster.opts")))
        {
            // pg_upgrade starts the new server only after the old cluster has passed every check. The agent's role cannot log in
            // there, because pg_upgrade allows no second role. The agent's own checks and the rehearsal cover the new cluster.
            File.Delete(Path.Combine(Old.StateDirectory, "pg_upgrade.log"));
        }
    }

    /// <summary>Runs one statement in the staged cluster in single-user mode, and returns the server's log.</summary>
    internal async Task<string> RunSqlAsync(string database, string sql, string[] options, CancellationToken cancellation)
    {
        ChildSpec spec = Spec("postgres", ["--single", "-j", "-D", layout.Staged, "-c", "log_min_error_statement=panic", .. options, "--", database]);
        // A marked program gets no input. After an error, the server skips the rest of the query and exits normally.
        spec = spec with { WritesTo = null, Input = Encoding.UTF8.GetBytes($"{sql}; SELECT 'all_' || 'done'") };
        ToolResult result = await Tool.RunAsync(spec, cancellation: cancellation);
        if (result.IsSuccess && result.Output.Contains("all_done", StringComparison.Ordinal)) return result.Output;
        string? error = result.Output.Split('\n').LastOrDefault(static line => CollectedLog.IsFatal(line) || line.Contains("ERROR:", StringComparison.Ordinal));
        throw new IOException($"PostgreSQL {to} failed: {error ?? result.Describe()}");
    }

    /// <summary>An SQL expression for a text. No character of the text reaches the parser.</summary>
    internal static string Text(string value) => $"convert_from('\\x{Convert.ToHexString(Encoding.UTF8.GetBytes(value))}', 'UTF8')";

    /// <summary>Deletes what a record has staged. Before the stage Fetched, no directory in a tablespace belongs to it.</summary>
    internal static void DeleteStaged(UpgradeLayout layout, UpgradeRecord record) =>
        DeleteStaged(layout, record.Stage >= UpgradeStage.Fetched ? record.To : null);

    /// <summary>Deletes the staged cluster, and its directories in the tablespaces if its version is given.</summary>
    internal static void DeleteStaged(UpgradeLayout layout, int? major)
    {
        foreach (string directory in layout.Tablespaces.SelectMany(tablespace => major is { } to ? UpgradeLayout.VersionsIn(tablespace.Location, to) : []))
            LiveData.TryDeleteDurably(directory, layout.Data);
        LiveData.TryDeleteDurably(layout.StagedWal, layout.Data);
        layout.Delete(layout.Staged);
    }

    internal static async Task<ControlData> ReadControlAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        (ControlData? control, string? error) = await DataDirectory.ReadControlDataAsync(settings, cancellation);
        return control ?? throw new IOException(error);
    }

    private async Task RunAsync(string[] arguments, Dictionary<string, string> environment, bool isCheck, CancellationToken cancellation)
    {
        // The path of a socket is limited to about 100 bytes.
        DirectoryInfo sockets = Directory.CreateTempSubdirectory("pru-");
        try
        {
            ChildSpec spec = Spec("pg_upgrade",
                [.. arguments, "--link", "--old-bindir", layout.BinDir, "--new-bindir", New.BinDir, "--new-datadir", layout.Staged,
                "--new-options", UpgradeServers.QuietOptions(to), "--socketdir", sockets.FullName, $"--jobs={Jobs}"]);
            var servers = new UpgradeServers(layout.Data, layout.Staged);
            ToolResult result = await Tool.RunAsync(spec with
            {
                Environment = spec.Environment.Concat(environment).ToDictionary(),
                WritesTo = isCheck ? layout.Staged : Old.DataDir,
                Progress = isCheck ? spec.Progress : new("pg_upgrade", Old.CheckpointLimit) { HasAdvanced = () => servers.AreWorking() ? true : null },
                // A crash of the old server would empty its unlogged tables.
                BeforeKill = () => Task.WhenAll(UpgradeServers.StopAsync(layout.Staged), isCheck ? Task.CompletedTask : UpgradeServers.StopAsync(layout.Data)),
            }, cancellation: cancellation);
            cancellation.ThrowIfCancellationRequested();
            if (!result.IsSuccess) throw new IOException($"pg_upgrade{(isCheck ? " --check" : "")} failed: {Explain(result, isCheck)}");
        }
        finally
        {
            sockets.Delete(recursive: true);
        }
    }

    /// <summary>Keeps the reports of pg_upgrade, which go with the working directory, and summarizes them.</summary>
    private string Explain(ToolResult result, bool isCheck)
    {
        string output = Path.Combine(layout.Staged, "pg_upgrade_output.d"), log = Path.Combine(Old.StateDirectory, "pg_upgrade.log");
        string[] files = [.. Directory.GetFiles(layout.Work), .. Directory.Exists(output) ? Directory.GetFiles(output, "*", SearchOption.AllDirectories) : []];
        string[] lists = [.. files.Where(static file => file.EndsWith(".txt", StringComparison.Ordinal))];
        // The check tries to start a server in its stand-in directory, which always fails.
        string[] logs = [.. files.Where(file =>
            file.EndsWith(".log", StringComparison.Ordinal) && !(isCheck && file.EndsWith("server.log", StringComparison.Ordinal)))];
        File.WriteAllLines(log, logs.Concat(lists)
            .Select(static file => $"==> {Path.GetFileName(file)} <==\n{DurableFile.Tail(file, 1 << 16)}").Prepend(result.Output));
        string[] lines = result.Output.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        IEnumerable<string> cause = lines.Skip(Array.FindLastIndex(lines, static line => line.EndsWith(" ok", StringComparison.Ordinal)) + 1)
            .TakeWhile(static line => !line.StartsWith("Consult the last", StringComparison.Ordinal) && line != "Failure, exiting")
            .Where(line => !line.StartsWith(layout.Work, StringComparison.Ordinal))
            .Concat(logs.SelectMany(static file => DurableFile.Tail(file, 1 << 14).Split('\n'))
                .Where(static line => line.Contains(": error: ", StringComparison.Ordinal) || line.Contains("FATAL:", StringComparison.Ordinal)).Take(2))
            .Concat(lists.SelectMany(static list => File.ReadLines(list).Take(6)));
        string text = string.Join(' ', cause.SelectMany(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries)));
        // The server's error follows the statement that caused it.
        if (text.Length > 900) text = $"{text[..450]} ... {text[^450..]}";
        return $"{(result.Exit is { Code: not null } ? text : result.Error ?? result.Exit.ToString())} (see {log})";
    }

    /// <summary>A program of the new version, in the working directory.</summary>
    internal ChildSpec Spec(string program, IReadOnlyList<string> arguments) => new()
    {
        File = New.Binary(program),
        Arguments = arguments,
        WorkingDirectory = layout.Work,
        Environment = Tool.CLocale,
        WritesTo = layout.Staged,
        Progress = ProgressLimit.OfTool(program, Old, null),
    };

    private static void Enable(UpgradeLayout layout)
    {
        string control = Path.Combine(layout.Data, "global", "pg_control");
        if (File.Exists(control) || !File.Exists(control + ".old")) return;
        File.Move(control + ".old", control);
        DurableFile.FsyncDirectory(Path.GetDirectoryName(control)!);
    }
}
