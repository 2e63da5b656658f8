using System.Collections.Immutable;
using System.Globalization;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>Checks a running member for a major upgrade. Before the upgrade, the primary gets the empty new cluster in the working directory.</summary>
/// <param name="layout">The member's directories.</param>
/// <param name="from">The version in effect.</param>
/// <param name="to">The new version.</param>
public sealed class UpgradeCheck(UpgradeLayout layout, int from, int to)
{
    private const string Marker = "patroni-raft-problem: ";
    private static readonly TimeSpan LoginLimit = TimeSpan.FromSeconds(10);
    private readonly List<string> problems = [], findings = [];
    private string[] unused = [];

    private PostgresSettings Old => layout.Old;

    private DebianClusters Debian => new(Old.ConfigDir?.TrimEnd('/'));

    /// <summary>Whether the upgrade follows, so that the member must be made ready for it.</summary>
    public required bool Prepares { get; init; }

    /// <summary>Whether the primary rehearses the restore of its schema.</summary>
    public required bool Rehearses { get; init; }

    /// <summary>The agent's settings that can name a file, by key.</summary>
    public required IReadOnlyList<KeyValuePair<string, string>> AgentSettings { get; init; }

    /// <summary>Checks the paths. Afterwards, everything at the working paths belongs to the upgrade.</summary>
    /// <exception cref="IOException">The member cannot be upgraded.</exception>
    public void CheckPaths()
    {
        (string data, string? config) = layout.PathsOf(from, to);
        string[] locations = [.. layout.Tablespaces.Select(static tablespace => tablespace.Location)];
        string?[] needed = [layout.Work, layout.StagedWal, data == layout.Data ? null : data, config == Old.ConfigDir?.TrimEnd('/') ? null : config];
        unused = Debian.Unused(to, data, config);
        foreach (string path in needed.OfType<string>().Except(unused).Where(static path => !UpgradeLayout.IsMissingOrEmpty(path))
            .Concat(locations.SelectMany(location => UpgradeLayout.VersionsIn(location, to))))
        {
            problems.Add($"the upgrade needs {path}, which is not empty. Move it away"
                + (path == data ? $", or run 'pg_dropcluster --stop {to} {Path.GetFileName(data)}' if you do not need the cluster there" : ""));
        }
        foreach (string directory in new[] { layout.Data, layout.Wal }.OfType<string>().Where(static directory => !UpgradeLayout.CanBeRenamed(directory)))
            problems.Add($"{directory} cannot be renamed. It must not be a mount point, and {Environment.UserName} must be able to write to its parent directory");
        foreach (string inner in locations.Append(layout.Wal).OfType<string>().Where(path => path.StartsWith(layout.Data + "/", StringComparison.Ordinal)))
            problems.Add($"{inner} is inside the data directory, and would be deleted with it. Move it elsewhere");
        // pg_upgrade passes its paths through two shells.
        if (layout.Data.AsSpan().ContainsAny("\"'$`\\\n")) problems.Add($"pg_upgrade cannot handle the special characters in {layout.Data}");
        CheckOldPackage(data, config);
        foreach (string key in new PathCheck(layout, data != layout.Data).InData(AgentSettings))
        {
            problems.Add($"{key} names a file that would {(data == layout.Data ? "be lost when a rollback or a clone replaces" : "move with")} {layout.Data}. "
                + "Copy the file elsewhere, change the setting and run 'patroni-raft reload CLUSTER'");
        }
        Conclude();
        if (unused.Length > 0) findings.Add($"the cluster in {string.Join(" and ", unused)} has no tables, so it is stopped and gets the suffix .unused");
        findings.Add(data == layout.Data ? $"the data directory keeps the path {Old.DataDir}" : $"the data directory moves to {data}");
        if (config != Old.ConfigDir?.TrimEnd('/')) findings.Add($"the configuration is copied to {config}");
    }

    /// <summary>Runs the other checks, and returns the findings for the operator.</summary>
    /// <param name="binDir">The new programs, or null for the usual places.</param>
    /// <param name="state">The cluster state.</param>
    /// <param name="cancellation">Ends the checks.</param>
    /// <exception cref="IOException">The member cannot be upgraded.</exception>
    public async Task<string> RunAsync(string? binDir, ClusterState state, CancellationToken cancellation)
    {
        PgUpgrade tool = await PgUpgrade.OfAsync(layout, from, to, binDir, cancellation);
        string[] programs = [.. ServerBinaries.FindMissing(tool.New), .. "pg_upgrade pg_dump pg_dumpall pg_restore psql vacuumdb".Split(' ')
            .Select(tool.New.Binary).Where(static path => !File.Exists(path))];
        if (programs.Length > 0) throw new IOException($"{string.Join(", ", programs)} not found. Install the server and the client of PostgreSQL {to}");
        ControlData control = await PgUpgrade.ReadControlAsync(Old, cancellation);
        OldCluster cluster = await OldCluster.ReadAsync(Old, cancellation);
        InstanceInventory inventory = await UpgradeInventory.ReadCompleteAsync(Old, cancellation);
        if (!cluster.InstallUserLogsIn)
            problems.Add($"pg_upgrade must log in as {cluster.InstallUser}, who created the cluster. Give that role the LOGIN attribute for the upgrade");
        if (!cluster.IsStandby) problems.AddRange(UpgradeInventory.Obstacles(inventory));
        findings.AddRange(inventory.Items.Select(item => UpgradeInventory.Describe(item, from, cluster.IsStandby, state)).OfType<string>());
        if (cluster.IsStandby) await CheckFormatAsync(control, state, cancellation);
        CheckNamedFiles(cluster);
        CheckArchive(cluster);
        CheckSpace(cluster, control);
        await CheckParametersAsync(tool.New with { DataDir = Old.DataDir }, state.Settings, cancellation);
        Conclude();

        Directory.CreateDirectory(layout.Work, UpgradeLayout.OwnerOnly);
        TryFiles();
        await tool.InitializeAsync(control, cluster, cancellation);
        if (Old.Repository is { } repository) await TryPgBackRestAsync(repository, cancellation);
        await TryServerAsync(tool, cluster, cancellation);
        Conclude();
        if (cluster.IsStandby && cluster.Settings.GetValueOrDefault(ServerConfiguration.ApplyDelay).Value is not (null or "0"))
            findings.Add("this standby replays with a delay, so it is cloned after the upgrade, and its delayed data is deleted by 'upgrade finish'");
        if (cluster.IsStandby) layout.Delete(layout.Staged);
        else await CheckPrimaryAsync(tool, cluster, state.Settings, cancellation);
        if (!Prepares) return string.Join('\n', findings);

        // A service manager reacts to the stop by running its own stop command, which must end before the path is in use again.
        await DebianClusters.SetAsideAsync(unused);
        inventory.Save(UpgradeInventory.FileOf(Old));
        ReserveLogins.Save(Old);
        if (!cluster.IsStandby)
        {
            await tool.InitializeAsync(control, cluster, cancellation);
            layout.SyncStaged();
        }
        return string.Join('\n', findings);
    }

    private async Task CheckPrimaryAsync(PgUpgrade tool, OldCluster cluster, DynamicConfiguration dynamic, CancellationToken cancellation)
    {
        foreach ((string name, bool hasRows) in cluster.Omitted)
            (hasRows ? problems : findings).Add($"{name} would be lost, because it is in a system schema. Move it with ALTER ... SET SCHEMA");
        Conclude();
        if (cluster.Settings.GetValueOrDefault("track_commit_timestamp").Value == "on") findings.Add("the commit timestamps of existing rows are lost");
        findings.AddRange(cluster.Origins.Select(static origin => $"the replication origin {origin} and its position are lost"));
        if (from < EnforcedParameters.DoubledLocksMajor && to >= EnforcedParameters.DoubledLocksMajor
            && dynamic.Postgresql.Parameters.TryGetValue(EnforcedParameters.MaxLocks, out string? locks))
            findings.Add($"{EnforcedParameters.MaxLocks} is {locks}, and PostgreSQL {to} needs twice that value for the same number of locks");
        long beganMs = BootClock.NowMs;
        await tool.CheckAsync(cluster.InstallUser, cancellation);
        if (!Rehearses) return;
        await new SchemaRehearsal(layout, tool, cluster, to).RunAsync(cancellation);
        // The primary and then a standby must flush the new catalogs. The rehearsal has written about as much, with its WAL.
        layout.SyncStaged();
        // The upgrade also starts and stops servers, links the files and sends the manifest. The figures come from bench/.
        double seconds = 3 + ((BootClock.NowMs - beganMs) / 1000.0);
        findings.Insert(0, string.Create(CultureInfo.InvariantCulture,
            $"estimated write pause: {Math.Ceiling(seconds)} s for {cluster.Databases.Count} databases, "
            + $"{cluster.Relations} relations and {cluster.LargeObjects} large objects"));
    }

    /// <summary>A standby keeps its own pages, and gets the primary's control file. <see cref="VersionSwitch"/> compares again.</summary>
    private async Task CheckFormatAsync(ControlData control, ClusterState state, CancellationToken cancellation)
    {
        if (state.Leader is not { } name || state.Members.GetValueOrDefault(name) is not { Report: var leader }) return;
        (DataFormat? format, string? error) =
            await LeaderInspection.ReadFormatAsync(new(leader.Host, leader.Port), Old.Replication, LoginLimit, cancellation);
        // A cascading standby may have no login at the primary.
        if (format is null)
            findings.Add($"this standby is cloned if its data checksums differ from those of {name}, which cannot be asked now ({error})");
        else if (DataFormat.Of(control).DifferenceFrom(format, name.Value) is { } difference)
            problems.Add($"{difference}. Make the members equal as in {DataFormat.Procedure}, or run 'patroni-raft reinit CLUSTER MEMBER --from-leader'");
    }

    /// <summary>A configuration that stays in the old package's directory would let a purge of that package delete the new database.</summary>
    private void CheckOldPackage(string data, string? config)
    {
        foreach (string cluster in Debian.Naming(data).Except(unused).Where(cluster => DebianClusters.VersionOf(cluster) != to && cluster != layout.Data))
        {
            if (cluster != config && cluster != Path.GetDirectoryName(Old.CustomConf) && DirectoryAccess.WhyNotWritten(cluster) is null) continue;
            string remedy = cluster == config
                ? "Move that directory to a path without a version, and change postgresql.config_dir and every setting or include that names it"
                : cluster == Path.GetDirectoryName(Old.CustomConf) ? "Move that directory to a path without a version, and change postgresql.custom_conf"
                : $"Rename that file, or let {Environment.UserName} write to its directory";
            problems.Add($"a purge of the old package would delete the new database, because {cluster}/postgresql.conf would still name {data}. {remedy}");
        }
    }

    private void CheckNamedFiles(OldCluster cluster)
    {
        bool moves = layout.PathsOf(from, to).Data != layout.Data;
        var paths = new PathCheck(layout, moves);
        problems.AddRange(cluster.Settings.Select(setting => paths.WhyLost(setting.Key, setting.Value.Value, setting.Value.File)).OfType<string>());
        if (moves && !cluster.IsStandby) findings.AddRange(cluster.NamingData.Select(name => $"{name} names a file in {layout.Data}. Change the path afterwards"));
    }

    private void Conclude()
    {
        if (problems.Count > 0) throw new IOException(string.Join(". ", problems.Distinct()));
    }

    /// <summary>The new version starts again at timeline 1, so its WAL must not reach the old version's archive.</summary>
    private void CheckArchive(OldCluster cluster)
    {
        string[] used = [.. "archive_command archive_library restore_command".Split(' ')
            .Where(name => !BackupRepository.IsPlaceholder(cluster.Settings.GetValueOrDefault(name).Value))];
        if (used.Length > 0 && !Old.PreparesArchive)
            problems.Add($"{used[0]} is set, and the WAL archive would mix both versions. Set postgresql.post_upgrade to a command that prepares the archive; see docs/upgrades.md");
        foreach (string name in used.Where(name => cluster.Settings[name].File.EndsWith("postgresql.auto.conf", StringComparison.Ordinal)))
            problems.Add($"the agent cannot suspend {name}, because ALTER SYSTEM has set it. Move it to postgresql.parameters");
        if (Old.PostUpgrade is { } hook && Executable.WhyNotStarted(hook) is { } reason) problems.Add($"postgresql.post_upgrade cannot be run: {reason}");
    }

    /// <summary>An old pgBackRest cannot archive the new version's WAL. The trial uses a repository in the work directory.</summary>
    private async Task TryPgBackRestAsync(BackupRepository repository, CancellationToken cancellation)
    {
        BackupRepository trial = repository with { RaftDirectory = layout.Work };
        var tool = new PgBackRest(trial);
        try
        {
            tool.SaveOptions($"repo1-path={trial.Home}/repository");
            tool.Configure(layout.Staged);
            await tool.RunAsync(["--no-online", "stanza-create"], cancellation);
        }
        catch (IOException error)
        {
            problems.Add($"{ErrorText.Of(error)}. Install a pgBackRest that supports PostgreSQL {to}");
        }
        layout.Delete(trial.Home);
    }

    /// <summary>The catalogs and the transaction status exist twice more, in the new cluster and in the manifest. Tables are linked.</summary>
    private void CheckSpace(OldCluster cluster, ControlData control)
    {
        long status = "pg_xact pg_multixact".Split(' ').Sum(name =>
            new DirectoryInfo(Path.Combine(layout.Data, name)).EnumerateFiles("*", SearchOption.AllDirectories).Sum(static file => file.Length));
        long wal = cluster.CatalogBytes + (4L * control.WalSegmentSizeBytes), data = (2 * (cluster.CatalogBytes + status)) + (64 << 20);
        foreach ((string directory, long bytes) in layout.Wal is { } own ? [(layout.Data, data), (own, wal)] : new[] { (layout.Data, data + wal) })
            if (new DriveInfo(directory).AvailableFreeSpace is var free && free < bytes)
                problems.Add($"the file system of {directory} has {free >> 20} MB free, and the upgrade needs {bytes >> 20} MB");
    }

    /// <summary>A setting that the old version refuses too is not in effect, and is no obstacle.</summary>
    private async Task CheckParametersAsync(PostgresSettings next, DynamicConfiguration dynamic, CancellationToken cancellation)
    {
        foreach (PostgresSettings role in new[] { Old.In(isReplica: false), Old.In(isReplica: true) })
        {
            ImmutableSortedDictionary<string, string> parameters = role.Parameters.SetItems(role.RecoveryConf);
            ParameterVerdict before = await ParameterTrial.RunAsync(Old, parameters, cancellation),
                after = await ParameterTrial.RunAsync(next, parameters, cancellation);
            if (after.NotTried is { } reason) problems.Add($"PostgreSQL {to} cannot be run: {reason}");
            foreach (RefusedParameter refused in after.Refused.Where(refused => before.Refused.All(known => known.Name != refused.Name)))
            {
                if (!RemovedParameters.IsGone(refused.Name, to)) problems.Add($"PostgreSQL {to} rejects the parameter {refused}");
                else if (!dynamic.Postgresql.Parameters.ContainsKey(refused.Name)) Note($"PostgreSQL {to} does not have {refused.Name}, so the agent leaves it out; remove it from the node's file");
            }
        }
        foreach (string file in new[] { new UserFiles(Old).Present, Path.Combine(Old.DataDir, "postgresql.auto.conf") })
        {
            UserFileVerdict? before = await UserFileTrial.RunAsync(Old, from, file, isReplaced: false, cancellation);
            IEnumerable<string> known = (before?.LeftOut ?? []).Select(static line => line.Split(": ")[0]);
            UserFileVerdict? after = await UserFileTrial.RunAsync(next, to, file, isReplaced: false, cancellation);
            if (after is { IsUnfinished: true })
                problems.Add($"{file} was not checked, because PostgreSQL {to} did not read it in time. Check the load, and repeat the command");
            foreach (string line in (after?.LeftOut ?? []).ExceptBy(known, static line => line.Split(": ")[0]))
            {
                if (line.Split(": ") is [var place, var name, ..] && RemovedParameters.IsGone(name, to))
                    Note($"PostgreSQL {to} does not have {name} ({place}), so the agent "
                        + (name == "force_parallel_mode" ? "renames it to debug_parallel_query" : "leaves it out"));
                else problems.Add($"PostgreSQL {to} rejects {line}");
            }
        }
    }

    private void Note(string finding)
    {
        if (!findings.Contains(finding)) findings.Add(finding);
    }

    /// <summary>After the commit it is too late to find a file that cannot be read or linked.</summary>
    private void TryFiles()
    {
        string trial = Path.Combine(layout.Work, "trial");
        new CarriedFiles(to).OfData(layout.Data, trial);
        if (Old.ConfigDir is { } config && layout.PathsOf(from, to).Config != config.TrimEnd('/')) new CarriedFiles(to).OfConfiguration(config, trial);
        if (Libc.Link(Path.Combine(layout.Data, "PG_VERSION"), Path.Combine(trial, "PG_VERSION")) != 0)
            problems.Add($"the file system of {layout.Data} does not support hard links: {Libc.Describe(Libc.LastError)}");
        layout.Delete(trial);
    }

    /// <summary>Has the new server load the libraries, and read pg_hba.conf and the control files of the extensions.</summary>
    private async Task TryServerAsync(PgUpgrade tool, OldCluster cluster, CancellationToken cancellation)
    {
        IEnumerable<string> extensions = cluster.Extensions.Select(extension => $"""
            IF NOT EXISTS (SELECT FROM pg_available_extensions WHERE name = {PgUpgrade.Text(extension.Key)}) THEN
                RAISE WARNING '{Marker}the extension % of the database % is not installed for PostgreSQL {to}',
                    {PgUpgrade.Text(extension.Key)}, {PgUpgrade.Text(extension.Value[0])};
            END IF;
            """);
        IEnumerable<string> modules = cluster.Modules.Select(module => $"""
            BEGIN EXECUTE format('LOAD %L', {PgUpgrade.Text(module)});
            EXCEPTION WHEN OTHERS THEN RAISE WARNING '{Marker}PostgreSQL {to} cannot load a library: %', SQLERRM; END;
            """);
        // PostgreSQL 17.12 records an option on every column that 18.6 does not know. pg_upgrade finds that only during the write pause.
        IEnumerable<string> options = cluster.ColumnOptions.DistinctBy(static option => option.Split('=')[0]).Select(option => $"""
            BEGIN CREATE TEMP TABLE trial (a int);
                EXECUTE format('ALTER TABLE trial ALTER a SET (%I = %L)', split_part({PgUpgrade.Text(option)}, '=', 1), split_part({PgUpgrade.Text(option)}, '=', 2));
                RAISE SQLSTATE 'P0004';
            EXCEPTION WHEN SQLSTATE 'P0004' THEN NULL;
            WHEN OTHERS THEN RAISE WARNING '{Marker}PostgreSQL {to} cannot restore the column options (%). Install its latest minor release', SQLERRM; END;
            """);
        // The view also reports hostssl lines as errors, because this server runs without SSL.
        string log = await tool.RunSqlAsync("template1", $"""
            DO $$ DECLARE rule record; BEGIN
            {string.Join('\n', extensions.Concat(modules).Concat(options))}
            FOR rule IN SELECT line_number, error FROM pg_hba_file_rules WHERE error IS NOT NULL AND type IS NULL LOOP
                RAISE WARNING '{Marker}PostgreSQL {to} rejects line % of pg_hba.conf: %', rule.line_number, rule.error;
            END LOOP; END $$
            """, ["-c", $"hba_file={cluster.Settings["hba_file"].Value}"], cancellation);
        problems.AddRange(log.Split('\n').Select(static line => line.Split(Marker, 2)).Where(static parts => parts.Length == 2)
            .Select(static parts => parts[1]));
    }
}
