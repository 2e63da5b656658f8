using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Generation;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Cli.Generation.ConfigurationTemplate;

namespace Patroni.Raft.Cli.Setup;

/// <summary>The running primary that <c>init --adopt</c> takes over. Its settings and its pg_hba rules are kept.</summary>
internal sealed partial class Adoption
{
    private readonly ClientTarget target;
    private readonly RunningInstance instance;

    private Adoption(ClientTarget target, RunningInstance instance) => (this.target, this.instance) = (target, instance);

    public PostgresPlan Plan => new(int.Parse(instance.Always["port"]), instance.BinDirectory ?? "", instance.Always["data_directory"], null);

    /// <summary>Connects as the agent's user, because a default installation admits the superuser only by peer authentication.</summary>
    /// <exception cref="CliException">The server cannot be reached or adopted.</exception>
    public static async Task<Adoption> ReadAsync(Machine machine, string? dsn, CancellationToken cancellation)
    {
        Dictionary<string, string> variables = new(ConfigurationRequest.ProcessEnvironment());
        if (machine.Choices.Port is { } port) variables["PGPORT"] = $"{port}";
        (ClientTarget? target, string problem) = ClientTarget.Read(dsn, variables, "postgres");
        if (target is null) throw new CliException($"--dsn: {problem}", 2);
        (RunningInstance? instance, problem) = await machine.User.RunAsync(() => RunningInstance.ReadAsync(target, cancellation));
        if (instance is null) throw new CliException($"--adopt needs a running PostgreSQL, but {problem}. Start the server, or use --port or --dsn.");
        string data = instance.Always["data_directory"], rules = instance.Always["hba_file"];
        string lease = await machine.User.RunAsync(() => Task.FromResult(new GuardFiles(data).Lease));
        string? refusal = instance.InRecovery ? "it is a standby. Run 'init --adopt' on the primary"
            : $"{PostmasterPidFile.Read(data)?.Port}" != instance.Always["port"] ? $"its data directory {data} is not on this machine, or is not readable"
            : ExistingServer.IsManaged(data)
                ? $"Patroni or an agent manages it. See docs/migration.md. If that is over, delete patroni.dynamic.json in {data}"
            : Path.GetDirectoryName(rules) != data && instance.PgHba.FirstOrDefault(IncludedFile().IsMatch) is { } including
                ? $"the line '{including}' of {rules} names a file that the other nodes would lack. Put the file's content into the rules"
            : File.Exists(lease)
                ? $"an earlier agent has left a lease for {data}, and a new agent would kill the server when it finds the lease expired. "
                    + $"If that agent and its guard are gone, delete {Path.GetDirectoryName(lease)}"
            : instance.Settings.GetValueOrDefault("synchronous_standby_names") is { Length: > 0 }
                ? "it has synchronous_standby_names, so a promoted clone would wait for standbys outside the cluster. "
                    + "Clear that parameter, and turn on synchronous_mode when the other nodes have joined"
            : !instance.Notes.IsEmpty ? instance.Notes[0]
            : rules != Path.Combine(Path.GetDirectoryName(instance.Always["config_file"])!, "pg_hba.conf")
                ? $"the agent cannot add its rules to the hba_file {rules}. Use --generate-config, as in docs/manual-setup.md"
            : null;
        return refusal is null ? new(target, instance) : throw new CliException($"The server cannot be adopted: {refusal}.");
    }

    /// <summary>The secrets, with role names that leave every existing password as it is.</summary>
    public async Task<SettingMap> NewSecretsAsync(CancellationToken cancellation)
    {
        (string superuser, string replication, string rewind) =
            await new AdoptedRoles(target).ChooseAsync(NodeFile.ReplicationRole, NodeFile.RewindRole, cancellation);
        return NodeFile.NewSecrets(superuser, replication, rewind);
    }

    /// <summary>The server's settings as sections of the file.</summary>
    public SettingMap Settings(NodePlan plan, SettingMap secrets)
    {
        SettingMap read = ConfigurationFiles.Parse(Of(instance, target, new GenerationContext(plan.Name, plan.Address, null, ""), SettingMap.Empty), "", [])!;
        SettingMap local = read.Section("postgresql"), dynamic = read.Section("bootstrap.dcs");
        string Role(string kind) => SettingReader.Text(secrets.Find($"postgresql.authentication.{kind}.username"))!;

        string[] rules =
        [
            .. FirstRules(Role("superuser")),
            $"host replication {Role("replication")} all scram-sha-256", $"host all {Role("rewind")} all scram-sha-256",
            .. instance.PgHba.Where(rule => !FirstRules(Role("superuser")).Contains(rule)),
        ];
        SettingMap shared = Map(("use_pg_rewind", Flag(true)), ("pg_hba", List(rules)));
        if (!instance.PgIdent.IsEmpty) shared = shared.With("pg_ident", List(instance.PgIdent));
        local = local.Without("pg_hba").Without("pg_ident").Without("authentication").Without("connect_address")
            .With("listen", Text($"{Listen(plan)}:{plan.Postgres!.Port}"));
        if (target.Address.Host.StartsWith('/')) local = local.With("use_unix_socket", Flag(true));
        return Map(("bootstrap", Map(("dcs", dynamic.Merge(Map(("postgresql", shared)))))), ("postgresql", local));
    }

    /// <summary>Whether the server must restart before other nodes can connect or rewind.</summary>
    public bool NeedsRestart(NodePlan plan) => Listen(plan) != Listening || instance.Always["wal_level"] == "minimal"
        || (instance.Always["wal_log_hints"] != "on" && instance.Always["data_checksums"] != "on");

    public Task CreateRolesAsync(NodeConfiguration node, CancellationToken cancellation) =>
        new AdoptedRoles(target).CreateAsync(
            AgentSettings.ForPostgres(node, DynamicConfiguration.Default), instance.Always["hba_file"], FirstRules(node.Postgresql!.Superuser.Username), cancellation);

    /// <summary>A role that existed before logs in as this command did, and gets no rule that could affect its other clients.</summary>
    private string[] FirstRules(string superuser) => superuser == target.User.Username
        ? []
        : [$"local all {superuser} scram-sha-256", $"host all {superuser} samehost scram-sha-256"];

    private string Listening => instance.Always["listen_addresses"].Replace(" ", "", StringComparison.Ordinal);

    private string Listen(NodePlan plan)
    {
        string[] hosts = Listening.Split(',', StringSplitOptions.RemoveEmptyEntries);
        bool covers = hosts.Any(host => host == plan.Address || host == "*" || host == (plan.Address.Contains(':') ? "::" : "0.0.0.0")
            || (host == "localhost" && plan.Address == "127.0.0.1"));
        return string.Join(',', (covers ? hosts : [.. hosts, plan.Address]).Select(static host => host.Contains(':') ? $"[{host}]" : host));
    }

    [GeneratedRegex(@"^(include|include_dir)\s|^[^#]*[\s,]@\S")]
    private static partial Regex IncludedFile();
}
