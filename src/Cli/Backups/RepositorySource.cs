using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Backups;

/// <summary>The arguments of <c>init --from-repo</c>.</summary>
internal sealed record RecoveryChoice(RepositoryChoice Repository, DateTimeOffset? Time, bool AcceptsDataLoss)
{
    /// <summary>The timeline that the operator has chosen.</summary>
    public TimelineId? Timeline { get; init; }

    /// <summary>The label of the backup that the operator has chosen.</summary>
    public string? Backup { get; init; }

    /// <summary>The name of the cluster that took the backups, if the new cluster has another name.</summary>
    public string? Scope { get; init; }

    /// <summary>The server parameters that replace those of the backup.</summary>
    public ImmutableSortedDictionary<string, string> Parameters { get; init; } = ServerParameters.None;
}

/// <summary>Fills the first node of a new cluster from a repository. It only reads, because the old cluster may still use the repository.</summary>
internal sealed class RepositorySource(RecoveryChoice choice, string scope, AgentUser user) : IDisposable
{
    // The new cluster must not write to the old cluster's archive.
    private const string Detach = """
        {"backup": null, "pause": null, "standby_cluster": null, "postgresql": {"recovery_conf": null, "create_replica_methods": null,
         "parameters": {"archive_mode": "on", "archive_command": "/bin/true", "archive_library": null, "restore_command": null}}}
        """;

    private readonly BackupRepository repository = new(choice.Repository.Location + "#",
        user.Run(static () => Directory.CreateTempSubdirectory("patroni-raft-").FullName), choice.Scope ?? scope);
    private RebuildPlan plan = null!;
    private ArchiveInventory archive = null!;

    private StoredBackup Newest => plan.Backups[0];

    private RecoveryTarget Target => choice.Time is { } time ? RecoveryTarget.At(time) : RecoveryTarget.Latest;

    /// <summary>Without a target, PostgreSQL takes a missing or invalid segment for the end of the archive.</summary>
    private bool MustReachEnd => choice is { Time: null, AcceptsDataLoss: false };

    /// <summary>Chooses the backup and checks its WAL. Returns the PostgreSQL version.</summary>
    public Task<int> ChooseAsync(CancellationToken cancellation) => user.RunAsync(async () =>
    {
        var tool = new PgBackRest(repository);
        try
        {
            tool.SaveOptions(SharedOptions.ParallelMark + choice.Repository.Text);
            tool.Configure(repository.Home);
            await tool.CheckAsync(cancellation);
            RepositoryContents contents = await tool.ReadAsync(cancellation);
            if (contents.Backups.Count == 0)
            {
                throw new CliException($"{repository.Location} has no backup of the cluster {repository.Scope}. "
                    + "Check the path, and name the cluster that took the backups with --from-cluster.");
            }
            var request = new RecoveryRequest(choice.Time, choice.Timeline, choice.Backup);
            StoredBackup newest = RecoveryPlanner.Newest(contents.Backups, request)
                ?? throw new CliException(RecoveryPlanner.NoBackup(contents.Backups, request, default).Message);
            archive = await new ArchiveReader(tool, newest.ArchiveId, newest.SegmentBytes).ReadAsync(cancellation);
            RecoveryVerdict verdict = RecoveryPlanner.Plan(contents.Backups, contents.Archives, archive, request);
            plan = verdict as RebuildPlan ?? throw new CliException(((RecoveryRefusal)verdict).Message);
            return MustReachEnd && plan.Missing.Ranges is [var hole, ..]
                ? throw new CliException($"The archive lacks WAL {hole.Describe(archive.SegmentBytes)}, and has later WAL. "
                    + "Put the files back, or add --accept-data-loss to stop there.")
                : Newest.Major;
        }
        catch (IOException error)
        {
            throw new CliException($"{ErrorText.Of(error)}. Check the location and the options of the repository.");
        }
    });

    /// <summary>Puts the backup's dynamic configuration into the settings of a new cluster.</summary>
    /// <exception cref="CliException">This machine has too little memory for that configuration.</exception>
    public SettingMap AddSettings(SettingMap shared)
    {
        SettingMap bootstrap = shared.Section("bootstrap"), old = SettingJson.ParseObject(Newest.Configuration ?? "{}", []) ?? SettingMap.Empty;
        SettingMap dynamic = bootstrap.Section("dcs").Merge(old).Merge(SettingJson.ParseObject(Detach, [])!);
        SettingMap parameters = choice.Parameters.Aggregate(dynamic.Section("postgresql.parameters"), static (map, chosen) =>
            map.Entries.Select(static entry => entry.Key).Where(key => key.Equals(chosen.Key, StringComparison.OrdinalIgnoreCase))
                .Aggregate(map, static (rest, key) => rest.Without(key)).With(chosen.Key, Generation.ConfigurationTemplate.Text(chosen.Value)));
        dynamic = dynamic.With("postgresql", dynamic.Section("postgresql").With("parameters", parameters));
        if (MemoryCheck.WhyTooSmall(DynamicConfiguration.ReadAccepted(SettingJson.Write(dynamic)).Postgresql.Parameters,
            DurableFile.TryRead("/proc/meminfo") ?? "") is { } shortage)
            throw new CliException($"Nothing was restored: {shortage.Cause}. Repeat the command with --pg {shortage.Remedy}.");
        // The old rules can name the addresses of the lost machines, so the agents' roles get rules of their own.
        if (old.Find("postgresql.pg_hba") is SettingList rules && SettingJson.Write(rules) != SettingJson.Write(bootstrap.Find("dcs.postgresql.pg_hba")!))
        {
            IEnumerable<string> own = shared.Section("postgresql.authentication").Entries.Select(static role =>
                $"hostssl {(role.Key == "replication" ? role.Key : "all")} {SettingReader.Text(((SettingMap)role.Value)["username"])} "
                + $"{(role.Key == "superuser" ? "samehost" : "all")} scram-sha-256");
            dynamic = dynamic.With("postgresql",
                dynamic.Section("postgresql").With("pg_hba", Generation.ConfigurationTemplate.List(own.Union(SettingReader.Texts(rules)!))));
        }
        return shared.With("bootstrap", bootstrap.With("dcs", dynamic));
    }

    /// <summary>Leaves a recovered and stopped data directory, which the agent adopts.</summary>
    public async Task RestoreAsync(NodeConfiguration node, Terminal terminal, CancellationToken cancellation)
    {
        PostgresSettings settings = AgentSettings.ForPostgres(node, DynamicConfiguration.ReadAccepted(node.Bootstrap.DynamicJson));
        if ((await user.RunAsync(() => ParameterTrial.RunAsync(settings, choice.Parameters, cancellation))).Refused is [var refused, ..])
            throw new CliException($"--pg {refused.Name}: {refused.Reason}.", 2);
        foreach (string data in plan.LeftOut) terminal.Error.WriteLine($"Warning: The recovery leaves out {data}.");
        var fetcher = new RebuildFetcher(repository);
        string fetch = user.Run(() => fetcher.Install(settings.Binary("pg_waldump"), choice.AcceptsDataLoss));

        using var interrupted = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        void Interrupt(PosixSignalContext signal)
        {
            signal.Cancel = true;
            interrupted.Cancel();
        }
        using PosixSignalRegistration keyboard = PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt),
            termination = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt),
            hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Interrupt);
        BootstrapResult result = await user.RunAsync(() => RecoverAsync(settings, fetch, terminal, interrupted.Token));
        if (result is BootstrapResult.Failed failed)
        {
            string log = LogOf(settings);
            string? occupied = user.Run(() => fetcher.Occupied);
            string reason = occupied is null ? failed.Reason.TrimEnd('.') : $"the WAL creates a tablespace in {occupied}, which holds another server's files";
            throw new CliException($"The restore failed: {reason}.{(File.Exists(log) ? $" See {log}." : "")} "
                + (failed.MovedTo is null ? "" : $"You can delete the incomplete data in {failed.MovedTo}. ")
                + (occupied is not null ? "Run the command on another machine."
                    : "Remove the cause, and repeat the command. "
                    + (choice.Time is null ? "If WAL is damaged, --accept-data-loss stops there." : "If no commit follows the target, omit --to.")
                    + " To start from another backup, use --backup. To change a parameter, use --pg."));
        }
        terminal.Output.WriteLine($"The new cluster has the dynamic configuration of {TimeText.Utc(Newest.Ended)}, and any subscriptions are disabled.");
        terminal.Output.WriteLine("It does not write to the repository. After the other nodes have joined, run 'patroni-raft backup setup'.");
    }

    public void Dispose() => user.DoAsync(() => Task.Run(() => Directory.Delete(repository.RaftDirectory, recursive: true))).GetAwaiter().GetResult();

    private static string LogOf(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "recovery.log");

    /// <summary>Restores the first backup that is not damaged, and replays the WAL.</summary>
    private async Task<BootstrapResult> RecoverAsync(PostgresSettings settings, string fetch, Terminal terminal, CancellationToken cancellation)
    {
        StateDirectory.Prepare(settings.StateDirectory);
        new PgBackRest(repository).Configure(settings.DataDir);
        for (ImmutableArray<StoredBackup> candidates = plan.Backups; ; candidates = RecoveryPlanner.AfterDamage(candidates))
        {
            StoredBackup backup = candidates[0];
            terminal.Output.WriteLine($"Restoring the backup {backup.Label} ({backup.Bytes >> 20} MiB), and replaying timeline {plan.Timeline} to {Target}.");
            if (backup.Damage is { } damage)
                terminal.Error.WriteLine($"Warning: This backup {damage}. To start from an older backup, use --backup.");
            var controller = new InstanceController(settings.DataDir, settings.Binary("postgres"), LogOf(settings), NullLogger<InstanceController>.Instance);
            var bootstrap = new Bootstrap(settings with { CustomBootstrap = MethodFor(backup, fetch) }, controller, NullLogger<Bootstrap>.Instance)
            {
                Stalled = terminal.Error.WriteLine,
                CopyWarning = warning => terminal.Error.WriteLine($"Warning: {warning}."),
            };
            BootstrapResult result = await bootstrap.RunAsync(cancellation);
            if (result is BootstrapResult.Done { Control.CheckpointTimeline: var timeline })
            {
                if (MustReachEnd && WhyIncomplete(settings.DataDir, timeline) is { } early) return bootstrap.Abandon(early);
                HistoryMarks.MarkRebuild(settings.DataDir, timeline, archive, DateTimeOffset.UtcNow);
                terminal.Output.WriteLine(bootstrap.LastTransaction is { Length: > 0 } time
                    ? $"The last restored transaction is from {time}."
                    : "The restored WAL has no transaction after the start of the backup.");
            }
            if (result is not BootstrapResult.Failed failed || candidates.Length == 1 || !BackupRepository.IsDamage(bootstrap.MethodStatus)) return result;
            terminal.Error.WriteLine($"Warning: The backup {backup.Label} is damaged: {failed.Reason.TrimEnd('.')}.");
            // The next attempt needs the space.
            if (failed.MovedTo is not null) Directory.Delete(failed.MovedTo, recursive: true);
        }
    }

    private CustomBootstrap MethodFor(StoredBackup backup, string fetch)
    {
        CustomBootstrap method = repository.RestoreMethodFor(RebuildFetcher.Purpose);
        ImmutableSortedDictionary<string, string> recovery =
            ServerParameters.None.Add("restore_command", fetch).Add("recovery_target_timeline", $"{plan.Timeline}");
        return method with
        {
            Options = [.. method.Options, new("set", backup.Label), new("reset", string.Join('|', choice.Parameters.Keys).Replace(".", "[.]"))],
            RecoveryConf = choice.Time is null ? recovery : recovery.Add(Target.Parameter, Target.Value),
        };
    }

    /// <summary>Why recovered data, now on a new timeline, lacks WAL of the archive; null if recovery reached the last segment.</summary>
    private string? WhyIncomplete(string dataDir, TimelineId promoted) =>
        HistoryMarks.ReadLocal(dataDir, promoted) is { Ancestors: [.., var end] }
        && end.Timeline >= plan.Last.Timeline && SegmentRange.SegmentOf(end.SwitchPoint, archive.SegmentBytes) >= plan.Last.First
            ? null
            : $"recovery ended before the last archived segment {plan.Last.Name(archive.SegmentBytes)}";
}
