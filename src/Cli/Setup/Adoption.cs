using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Generation;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Cli.Generation.ConfigurationTemplate;

namespace Patroni.Raft.Cli.Setup;

/// <summary>The running primary that <c>init --adopt</c> takes over. Its settings and its pg_hba rules are kept.</summary>
internal sealed partial class Adoption
{
    private readonly ClientTarget target;
    private readonly RunningInstance instance;

    private Adoption(ClientTarget target, RunningInstance instance, PlaceholderCertificate? placeholder)
    {
        (this.target, Placeholder) = (target, placeholder);
        OffersTls = instance.Settings.GetValueOrDefault("ssl") == "on";
        // In the new configuration, these parameters would be the operator's choice. The server's own files keep them.
        IEnumerable<string> omitted = placeholder is { Obstacle: null }
            ? PlaceholderCertificate.Parameters.Where(name => OffersTls || name != "ssl")
            : [];
        this.instance = instance with { Settings = instance.Settings.RemoveRange(omitted) };
    }

    /// <summary>Null unless the server's certificate is the distribution's placeholder.</summary>
    public PlaceholderCertificate? Placeholder { get; }

    public bool OffersTls { get; }

    public PostgresPlan Plan => new(int.Parse(instance.Always["port"]), instance.BinDirectory ?? "", instance.Always["data_directory"], null);

    public OldUnits Units(AgentUser user) => new(user, instance.Always["data_directory"], Path.GetDirectoryName(instance.Always["config_file"])!);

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
            : (Including(rules, instance.PgHba, data) ?? Including(instance.Always["ident_file"], instance.PgIdent, data)) is { } including ? including
            : File.Exists(lease)
                ? $"an earlier agent has left a lease for {data}, and a new agent would kill the server when it finds the lease expired. "
                    + $"If that agent and its guard are gone, delete {Path.GetDirectoryName(lease)}"
            : instance.Settings.GetValueOrDefault("synchronous_standby_names") is { Length: > 0 }
                ? "it has synchronous_standby_names, so a promoted clone would wait for standbys outside the cluster. "
                    + "Clear that parameter. The cluster makes the nodes that join synchronous"
            : !instance.Notes.IsEmpty ? instance.Notes[0]
            : rules != Path.Combine(Path.GetDirectoryName(instance.Always["config_file"])!, "pg_hba.conf")
                ? $"the agent cannot add its rules to the hba_file {rules}. Use --generate-config, as in docs/migration.md"
            : null;
        if (refusal is not null) throw new CliException($"The server cannot be adopted: {refusal}.");
        string? certificate = instance.Settings.GetValueOrDefault("ssl_cert_file");
        return new(target, instance, machine.User.Run(() => PlaceholderCertificate.Of(certificate, data)));
    }

    /// <summary>Takes the inventory, and prints what cannot be carried over. Changes nothing.</summary>
    /// <exception cref="CliException">The server cannot be adopted.</exception>
    public async Task<AdoptionReport> ReviewAsync(Machine machine, NodeConfiguration node, CancellationToken cancellation)
    {
        await Units(machine.User).CheckAsync(cancellation);
        (InstanceInventory? before, string? problem) =
            await machine.User.RunAsync(() => InventoryReader.ReadAsync(target, AdoptionReport.DatabasesLimit, cancellation));
        if (before is null) throw new CliException($"The inventory of the server cannot be read: {problem}. Correct the cause, and repeat the command.");
        DynamicConfiguration dynamic = DynamicConfiguration.ReadAccepted(SettingJson.Write(node.Document.Section("bootstrap.dcs")));
        var report = new AdoptionReport(before, AgentSettings.ForPostgres(node, dynamic));
        List<string> notes =
        [
            .. report.Forecast(),
            .. instance.PendingRestart.Select(static name => $"A new value of {name} waits for a restart. To keep the change, repeat it with edit-config."),
        ];
        if (OffersTls && node.Tls is not null && Placeholder is { Obstacle: var obstacle })
        {
            notes.Add(obstacle is null
                ? "The managed certificate replaces the placeholder. A client that verifies the placeholder needs the CA from 'patroni-raft tls show'."
                : $"The server keeps its placeholder certificate, because {obstacle}. Then run 'patroni-raft tls enable'.");
        }
        if (HasSecretRule) notes.Add("pg_hba.conf contains a secret, so its rules stay in postgresql.pg_hba of each node's file. Change them there.");
        foreach (string note in notes) machine.Terminal.Output.WriteLine($"Note: {note}");
        return report;
    }

    /// <summary>Names the clients without TLS, and continues only with the operator's consent. Changes nothing.</summary>
    /// <exception cref="CliException">There are such clients, and the operator has not agreed to reject them.</exception>
    public async Task RequireTlsConsentAsync(Machine machine, bool hasConsent, CancellationToken cancellation)
    {
        IReadOnlyList<string>? clients = await machine.User.RunAsync(() => PlainClients.ReadAsync(target, cancellation));
        if (!PlainClientReport.Print("the server", clients, machine.Terminal) || hasConsent
            || (machine.CanAsk && machine.Terminal.Confirm(PlainClientReport.Question))) return;
        throw new CliException("--production requires TLS, and would reject the next login of these clients unless they use TLS. "
            + "Nothing was changed. Add --reject-plain to continue. Or adopt the server without --production, "
            + "and turn on TLS in steps with 'patroni-raft tls enable'.");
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
        SettingMap shared = Map(("use_pg_rewind", Flag(true)));
        if (!instance.PgIdent.IsEmpty) shared = shared.With("pg_ident", List(instance.PgIdent));
        local = local.Without("pg_hba").Without("pg_ident").Without("authentication").Without("connect_address")
            .With("listen", Text($"{Listen(plan)}:{plan.Postgres!.Port}"));
        // GET /config needs no credentials. A joining node gets the local settings through an encrypted channel.
        if (HasSecretRule) local = local.With("pg_hba", List(rules));
        else shared = shared.With("pg_hba", List(rules));
        if (target.Address.Host.StartsWith('/')) local = local.With("use_unix_socket", Flag(true));
        return Map(("bootstrap", Map(("dcs", dynamic.Merge(Map(("postgresql", shared)))))), ("postgresql", local));
    }

    /// <summary>Whether the server must restart before other nodes can connect or rewind.</summary>
    public bool NeedsRestart(NodePlan plan) => Listen(plan) != Listening || instance.Always["wal_level"] == "minimal"
        || (instance.Always["wal_log_hints"] != "on" && instance.Always["data_checksums"] != "on");

    public bool ListensEverywhere => Listening == "*";

    public Task CreateRolesAsync(NodeConfiguration node, CancellationToken cancellation) =>
        new AdoptedRoles(target).CreateAsync(
            AgentSettings.ForPostgres(node, DynamicConfiguration.Default), instance.Always["hba_file"], FirstRules(node.Postgresql!.Superuser.Username), cancellation);

    /// <summary>A role that existed before logs in as this command did, and gets no rule that could affect its other clients.</summary>
    private string[] FirstRules(string superuser) => superuser == target.User.Username
        ? []
        : [$"local all {superuser} scram-sha-256", $"host all {superuser} samehost scram-sha-256"];

    private bool HasSecretRule => SecretOption().IsMatch(string.Join('\n', instance.PgHba).Replace("\\\n", "", StringComparison.Ordinal));

    /// <summary>A clone gets an included file only if its path is relative to the data directory. The line itself can contain a secret.</summary>
    private static string? Including(string file, IEnumerable<string> lines, string data) =>
        lines.SelectMany(static line => IncludedFile().Matches(line.Split('#')[0])).Select(static match => match.Groups[1].Value)
            .FirstOrDefault(path => Path.GetDirectoryName(file) != data || path is ['/', ..] or ['.', '.', ..]) is { } included
            ? $"{file} includes {included}, which the other nodes would lack. Put the content into {file}"
            : null;

    private string Listening => instance.Always["listen_addresses"].Replace(" ", "", StringComparison.Ordinal);

    private string Listen(NodePlan plan)
    {
        string[] hosts = Listening.Split(',', StringSplitOptions.RemoveEmptyEntries);
        bool covers = hosts.Any(host => host == plan.Address || host == "*" || host == (plan.Address.Contains(':') ? "::" : "0.0.0.0")
            || (host == "localhost" && plan.Address == "127.0.0.1"));
        return string.Join(',', (covers ? hosts : [.. hosts, plan.Address]).Select(static host => host.Contains(':') ? $"[{host}]" : host));
    }

    [GeneratedRegex("""(?:^include(?:_dir|_if_exists)?\s+"?|^[^=]*?[\s,]@)([^\s,"]+)""")]
    private static partial Regex IncludedFile();

    [GeneratedRegex(@"ldapbindpasswd|radiussecret|://\S*@|#.*(?:passw|secret)", RegexOptions.IgnoreCase)]
    private static partial Regex SecretOption();
}
