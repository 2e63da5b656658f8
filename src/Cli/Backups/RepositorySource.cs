using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Backups;

/// <summary>The arguments of <c>init --from-repo</c>.</summary>
internal sealed record RecoveryChoice(RepositoryChoice Repository, DateTimeOffset? Time, bool AcceptsDataLoss)
{
    /// <summary>The WAL position at which the recovery stops, instead of a time.</summary>
    public Lsn? Position { get; init; }

    /// <summary>Where the recovery stops.</summary>
    public RecoveryTarget Target => Time is { } time ? RecoveryTarget.At(time)
        : Position is { } position ? RecoveryTarget.AtPosition(position)
        : RecoveryTarget.Latest;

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
    private readonly DetachedRepository source = new(choice.Repository, choice.Scope ?? scope, user);
    private ImmutableArray<string> inheritance = [];
    private RebuildPlan plan = null!;
    private ArchiveInventory archive = null!;

    /// <inheritdoc cref="StoredBackup.RequiresTls"/>
    public bool? RequiresTls => Newest.RequiresTls;

    private StoredBackup Newest => plan.Backups[0];

    /// <summary>Chooses the backup and checks its WAL. Returns the PostgreSQL version.</summary>
    public Task<int> ChooseAsync(Terminal terminal, CancellationToken cancellation) => source.ReadAsync(async (tool, contents) =>
    {
        var request = new RecoveryRequest(choice.Time, choice.Timeline, choice.Backup) { Position = choice.Position };
        StoredBackup newest = RecoveryPlanner.Newest(contents.Backups, request)
            ?? throw new CliException(RecoveryPlanner.NoBackup(contents.Backups, request, default).Message);
        archive = await new ArchiveReader(tool, newest.ArchiveId, newest.SegmentBytes).ReadAsync(cancellation);
        RecoveryVerdict verdict = RecoveryPlanner.Plan(contents.Backups, contents.Archives, archive, request);
        plan = verdict as RebuildPlan ?? throw new CliException(((RecoveryRefusal)verdict).Message);
        return choice is { Time: null, Position: null, AcceptsDataLoss: false } && plan.Missing.Ranges is [var hole, ..]
            ? throw new CliException($"The archive lacks WAL {hole.Describe(archive.SegmentBytes)}, and has later WAL. "
                + "Put the files back, or add --accept-data-loss to stop there.")
            : Newest.Major;
    }, terminal, cancellation);

    /// <summary>Puts the backup's dynamic configuration into the settings of a new cluster.</summary>
    /// <exception cref="CliException">This machine has too little memory for that configuration.</exception>
    public SettingMap AddSettings(SettingMap shared)
    {
        SettingMap bootstrap = shared.Section("bootstrap"), old = SettingJson.ParseObject(Newest.Configuration ?? "{}", []) ?? SettingMap.Empty;
        bool isCopy = source.Repository.Scope != scope;
        SettingMap dynamic = InheritedSettings.Apply(
            Newest.Configuration is null ? bootstrap.Section("dcs") : DefaultReplication.Inherit(bootstrap.Section("dcs"), old), isCopy);
        inheritance = [.. InheritedSettings.Describe(old, isCopy)];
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
        var recovery = new RebuildRecovery(source.Repository, settings, choice, plan, archive, terminal);

        using var interrupted = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        void Interrupt(PosixSignalContext signal)
        {
            signal.Cancel = true;
            interrupted.Cancel();
        }
        using PosixSignalRegistration keyboard = PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt),
            termination = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt),
            hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Interrupt);
        BootstrapResult result = await user.RunAsync(() => recovery.RunAsync(interrupted.Token));
        if (result is BootstrapResult.Failed failed) throw new CliException(user.Run(() => recovery.Explain(failed)));
        terminal.Output.WriteLine($"The new cluster has the dynamic configuration of {TimeText.Utc(Newest.Ended)}, and any subscriptions are disabled.");
        foreach (string line in inheritance) terminal.Output.WriteLine($"  {line}");
        terminal.Output.WriteLine("It does not write to the repository. After the other nodes have joined, run 'patroni-raft backup setup'.");
    }

    public void Dispose() => source.Dispose();
}
