using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Backups;

/// <summary>The arguments of <c>init --from-repo</c>.</summary>
internal sealed record RecoveryChoice(RepositoryChoice Repository, DateTimeOffset? Time, bool AcceptsDataLoss);

/// <summary>Fills the first node of a new cluster from a repository. It only reads, because the old cluster may still use the repository.</summary>
internal sealed class RepositorySource(RecoveryChoice choice, string scope, AgentUser user) : IDisposable
{
    // The new cluster must not write to the old cluster's archive.
    private const string Detach = """
        {"backup": null, "pause": null, "standby_cluster": null, "postgresql": {"recovery_conf": null, "create_replica_methods": null,
         "parameters": {"archive_mode": "on", "archive_command": "/bin/true", "archive_library": null, "restore_command": null}}}
        """;

    private readonly BackupRepository repository =
        new(choice.Repository.Location + "#", user.Run(static () => Directory.CreateTempSubdirectory("patroni-raft-").FullName), scope);
    private RebuildPlan plan = null!;

    /// <summary>Without a target, PostgreSQL takes a missing or invalid segment for the end of the archive.</summary>
    private bool MustReachEnd => choice is { Time: null, AcceptsDataLoss: false };

    /// <summary>Chooses the backup and checks its WAL. Returns the PostgreSQL version.</summary>
    public Task<int> ChooseAsync(CancellationToken cancellation) => user.RunAsync(async () =>
    {
        var tool = new PgBackRest(repository);
        try
        {
            tool.SaveOptions(choice.Repository.Text);
            tool.Configure(repository.Home);
            await tool.CheckAsync(cancellation);
            IReadOnlyList<StoredBackup> all = (await tool.ReadAsync(cancellation)).Backups;
            if (all.Count == 0) throw new CliException($"{repository.Location} has no backup of the cluster {scope}. Check the path and the cluster's name.");
            StoredBackup[] earlier = [.. all.Where(one => !(one.Ended.AddSeconds(1) > choice.Time))];
            if (earlier.Length == 0) throw new CliException($"The oldest backup ended at {TimeText.Utc(all[0].Ended)}. Choose a later time.");
            plan = await RebuildPlan.MakeAsync(repository, earlier, choice.Time is not null, cancellation);
            return MustReachEnd && plan.Missing.Ranges is [var hole, ..]
                ? throw new CliException($"The archive lacks WAL {hole.Describe(plan.Backup.SegmentBytes)}, and has later WAL. "
                    + "Put the files back, or add --accept-data-loss to stop there.")
                : plan.Backup.Major;
        }
        catch (IOException error)
        {
            throw new CliException($"{ErrorText.Of(error)}. Check the location and the options of the repository.");
        }
    });

    /// <summary>Puts the backup's dynamic configuration into the settings of a new cluster.</summary>
    public SettingMap AddSettings(SettingMap shared)
    {
        SettingMap bootstrap = shared.Section("bootstrap"), old = SettingJson.ParseObject(plan.Backup.Configuration ?? "{}", []) ?? SettingMap.Empty;
        SettingMap dynamic = bootstrap.Section("dcs").Merge(old).Merge(SettingJson.ParseObject(Detach, [])!);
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
        RecoveryTarget target = choice.Time is { } time ? RecoveryTarget.At(time) : RecoveryTarget.Latest;
        terminal.Output.WriteLine($"Restoring the backup {plan.Backup.Label} ({plan.Backup.Bytes >> 20} MiB), and replaying timeline {plan.Timeline} to {target}.");
        PostgresSettings settings = AgentSettings.ForPostgres(node, DynamicConfiguration.ReadAccepted(node.Bootstrap.DynamicJson));
        var fetcher = new RebuildFetcher(repository);
        string fetch = user.Run(() => fetcher.Install(settings.Binary("pg_waldump"), choice.AcceptsDataLoss));
        CustomBootstrap method = repository.RestoreMethod with
        {
            Options = [new("set", plan.Backup.Label)],
            RecoveryConf = ServerParameters.None.Add("restore_command", fetch).Add("recovery_target_timeline", $"{plan.Timeline}"),
        };
        if (choice.Time is not null) method = method with { RecoveryConf = method.RecoveryConf.Add(target.Parameter, target.Value) };
        settings = settings with { CustomBootstrap = method };
        string log = Path.Combine(settings.StateDirectory, "recovery.log");

        using var interrupted = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        void Interrupt(PosixSignalContext signal)
        {
            signal.Cancel = true;
            interrupted.Cancel();
        }
        using PosixSignalRegistration keyboard = PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt),
            termination = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt),
            hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Interrupt);
        BootstrapResult result = await user.RunAsync(async () =>
        {
            StateDirectory.Prepare(settings.StateDirectory);
            new PgBackRest(repository).Configure(settings.DataDir);
            var controller = new InstanceController(settings.DataDir, settings.Binary("postgres"), log, NullLogger<InstanceController>.Instance);
            var bootstrap = new Bootstrap(settings, controller, NullLogger<Bootstrap>.Instance)
            {
                Stalled = terminal.Error.WriteLine,
                CopyWarning = warning => terminal.Error.WriteLine($"Warning: {warning}."),
            };
            BootstrapResult ended = await bootstrap.RunAsync(interrupted.Token);
            return MustReachEnd && ended is BootstrapResult.Done done && plan.WhyIncomplete(settings.DataDir, done.Control.CheckpointTimeline) is { } early
                ? bootstrap.Abandon(early)
                : ended;
        });
        if (result is BootstrapResult.Failed failed)
        {
            string? occupied = user.Run(() => fetcher.Occupied);
            string reason = occupied is null ? failed.Reason.TrimEnd('.') : $"the WAL creates a tablespace in {occupied}, which holds another server's files";
            throw new CliException($"The restore failed: {reason}.{(File.Exists(log) ? $" See {log}." : "")} "
                + (failed.MovedTo is null ? "" : $"You can delete the incomplete data in {failed.MovedTo}. ")
                + (occupied is not null ? "Run the command on another machine."
                    : "Remove the cause, and repeat the command. "
                    + (choice.Time is null ? "If WAL is damaged, --accept-data-loss stops there." : "If no commit follows the target, omit --to.")));
        }
        terminal.Output.WriteLine($"The new cluster has the dynamic configuration of {TimeText.Utc(plan.Backup.Ended)}, and any subscriptions are disabled.");
        terminal.Output.WriteLine("It does not write to the repository. After the other nodes have joined, run 'patroni-raft backup setup'.");
    }

    public void Dispose() => user.DoAsync(() => Task.Run(() => Directory.Delete(repository.RaftDirectory, recursive: true))).GetAwaiter().GetResult();
}
