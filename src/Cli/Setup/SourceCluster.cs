using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Tls;
using static Patroni.Raft.Cli.Generation.ConfigurationTemplate;

namespace Patroni.Raft.Cli.Setup;

/// <summary>The cluster that <c>init --standby-of</c> follows. The new cluster gets its logins, its settings and its CA.</summary>
internal sealed class SourceCluster(JoinToken token, IReadOnlyList<Uri> addresses, Machine machine, string claim)
    : IDisposable
{
    /// <summary>Settings that name the sites, the archive or the state of the source cluster.</summary>
    private const string OfSourceAlone = """
        {"backup": null, "pause": null, "cluster_stopped": null, "standby_cluster": null, "preferred_site": null,
         "postgresql": {"recovery_conf": null, "create_replica_methods": null, "create_replica_method": null,
           "parameters": {"archive_library": null, "restore_command": null}}}
        """;

    private readonly ApiClient api = new([], Inspector.Anonymous, insecure: true, "");
    private JoinTarget cluster = null!;
    private Uri sponsor = null!;

    /// <summary>The managed TLS of the source, after <see cref="CopySettingsAsync"/>. Null if the source has none.</summary>
    public TlsState? Tls { get; private set; }

    private Inspector Inspector => field ??= new(api, token, claim);

    /// <summary>Checks that this machine can run a copy of the source. Spends no use of the token.</summary>
    /// <exception cref="CliException">A check failed.</exception>
    public async Task<Installation> CheckAsync(CancellationToken cancellation)
    {
        cluster = await JoinTarget.ReadAsync(Inspector, [.. addresses, token.Api], machine.Terminal, cancellation);
        (NodeAddresses member, ServerInventory needs) = await cluster.SourceAsync("", cancellation);
        sponsor = MemberChecks.Api(member);
        Installation postgres = await machine.FindPostgresAsync(needs.Version / 10_000, cancellation);
        NodePort[] ports = [.. cluster.Members.Where(static node => node.Voter).SelectMany(MemberChecks.PortsOf)
            .Where(static port => port.Service == NodePort.Postgres)];
        var unreachable = await ReachProbe.FailuresAsync(ports.Select(static port => port.Address), cancellation);
        JoinChecks.Require([.. InstallationChecks.Run(postgres, needs), .. MemberChecks.OfProbes(machine.Name, ports, unreachable)],
            [], machine.Terminal, "The token was not used.");
        return postgres;
    }

    /// <summary>Spends a use of the token, and returns the settings of the new cluster.</summary>
    /// <exception cref="CliException">The source refuses or does not respond.</exception>
    public async Task<SettingMap> CopySettingsAsync(NodePlan plan, CancellationToken cancellation)
    {
        SettingMap inherited = await Inspector.RedeemAsync(sponsor, plan.Name, isWitness: false, cancellation);
        string password = SettingReader.Text(inherited.Find("raft.password"))!;
        var client = new TlsClient(RaftSecurity.Password(password, token.Scope), Inspector.Anonymous, TimeSpan.FromSeconds(30));
        TlsAnswer answer = await client.SendAsync(sponsor, new(WantsKeys: true, WantsConfiguration: true), cancellation);
        if (answer.Reply is not { Configuration: { } json } reply)
        {
            throw new CliException($"The cluster {token.Scope} has not sent its settings: "
                + $"{(answer.Reply is null ? answer.Failure : "upgrade its agents to this version")}. Then repeat the command.");
        }
        Tls = reply.State;

        TlsMember[] servers = [.. reply.Members.Where(server => server.Host is { Length: > 0 }
            && cluster.Members.Any(node => node.Voter && node.Name == server.Name))];
        int?[] ports = [.. servers.Select(static server => server.Port)];
        SettingMap remote = Map(
            ("host", Text(string.Join(',', servers.Select(static server => server.Host)))),
            ("port", Text(string.Join(',', ports.Distinct().Count() == 1 ? ports[..1] : ports))));
        SettingMap dynamic = SettingJson.ParseObject(DynamicConfiguration.Patch(json, OfSourceAlone)!, [])!;
        dynamic = DefaultReplication.Inherit(SettingMap.Empty, WithoutPhysicalSlots(dynamic)).Merge(BackupSettings.IdleArchiver);
        return Map(
            ("bootstrap", Map(("dcs", dynamic.With("standby_cluster", remote)))),
            ("postgresql", Map(("authentication", inherited.Section("postgresql.authentication")))));
    }

    public void Dispose() => api.Dispose();

    /// <summary>A physical slot would retain WAL here, because its consumer reads from the source.</summary>
    private static SettingMap WithoutPhysicalSlots(SettingMap dynamic)
    {
        foreach (string key in (string[])["slots", "permanent_slots", "permanent_replication_slots"])
        {
            if (dynamic[key] is not SettingMap slots) continue;
            SettingMap logical = new([.. slots.Entries.Where(static slot => (slot.Value as SettingMap)?["plugin"] is not null)]);
            dynamic = logical.Entries.IsEmpty ? dynamic.Without(key) : dynamic.With(key, logical);
        }
        return dynamic;
    }
}
