using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.Raft;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Cli.Generation.ConfigurationTemplate;

namespace Patroni.Raft.Cli.Setup;

/// <summary>Builds the configuration file that <c>init</c> and <c>join</c> write.</summary>
internal static class NodeFile
{
    /// <summary>Exists on every supported distribution, and sorts the same way after an upgrade of the C library.</summary>
    public const string DefaultLocale = "C.UTF-8";

    public const string ReplicationRole = "replicator", RewindRole = "rewind_user";

    private static readonly (string Section, string Comment)[] Sections =
    [
        ("scope", "The name of the cluster, and the name of this node."),
        ("name", ""),
        ("site", "The data center or zone of this node."),
        ("restapi", "The REST API, for health checks, monitoring and the console at /ui/.\nChanges need the credentials, which are the same on all nodes."),
        ("raft", "The Raft group. All nodes share the password, which encrypts their traffic.\n"
            + "A node with an empty data_dir asks the nodes under 'join' to add it, and never starts a new cluster.\n"
            + "Never copy data_dir to another node, and never restore it from a backup."),
        ("bootstrap", "Used to create the cluster, and by 'restore'. Change the settings below dcs, also pg_hba, with 'patroni-raft edit-config'."),
        ("postgresql", "The PostgreSQL of this node. The agent starts it, and writes its configuration files."),
        ("tls", "The names in this node's managed certificate."),
        ("vip", "The address that follows the primary, and the interface of this node for it."),
    ];

    /// <summary>The secrets of a new cluster.</summary>
    public static SettingMap NewSecrets(string superuser = "postgres", string replication = ReplicationRole, string rewind = RewindRole) => Map(
        ("restapi", Map(("authentication", Login("admin")))),
        ("raft", Map(("password", Text(RaftPassword.Generate())))),
        ("postgresql", Map(("authentication", Map(("superuser", Login(superuser)), ("replication", Login(replication)), ("rewind", Login(rewind)))))));

    /// <summary>The <c>bootstrap</c> section of a new, empty cluster.</summary>
    public static SettingMap NewCluster(string locale)
    {
        // The rules name no network, so a node or a client in any network needs only its password.
        SettingList rules = List(["local all all peer", "host all all all scram-sha-256", $"host replication {ReplicationRole} all scram-sha-256"]);
        SettingMap postgres = Map(("use_pg_rewind", Flag(true)), ("parameters", Map(("password_encryption", Text("scram-sha-256")))), ("pg_hba", rules));
        SettingList initdb = new([Text("data-checksums"), Map(("encoding", Text("UTF8"))), Map(("locale", Text(locale)))]);
        return Map(("bootstrap", Map(("dcs", Timings().With("postgresql", postgres)), ("initdb", initdb))));
    }

    /// <summary>A dynamic configuration as the section of a file.</summary>
    public static SettingMap Dynamic(SettingMap settings) => Map(("bootstrap", Map(("dcs", settings))));

    /// <summary>The settings of <c>--vip</c>. Only a wildcard covers an address that arrives after PostgreSQL has started.</summary>
    public static SettingMap Vip(VirtualAddress address, string device, int port) => Map(
        ("vip", Map(("addresses", List([address.ToString()])), ("interface", Text(device)))), ("postgresql", Map(("listen", Text($"*:{port}")))));

    /// <summary>The settings of <c>--endpoint</c>.</summary>
    public static SettingMap Endpoint(string name, int port) =>
        Map(("tls", Map(("endpoint", Text(name)))), ("postgresql", Map(("listen", Text($"*:{port}")))));

    /// <summary>The whole file: the node's own settings, then those of the cluster.</summary>
    /// <param name="plan">The node.</param>
    /// <param name="join">The REST APIs for <c>raft.join</c>.</param>
    /// <param name="shared">The other settings. They win over the node's.</param>
    /// <param name="wildcard">A wildcard on which PostgreSQL listens instead of the node's address.</param>
    public static string Render(NodePlan plan, IEnumerable<string> join, SettingMap shared, string? wildcard = null)
    {
        SettingMap raft = Map(("self_addr", Text(plan.At(plan.RaftPort))), ("data_dir", Text(plan.RaftDirectory)), ("join", List(join)));
        // A load balancer can deliver packets that still carry its own address, also for its health checks.
        bool hasEndpoint = shared.Find("tls.endpoint") is not null;
        if (hasEndpoint) wildcard = "*";
        string api = hasEndpoint ? $"*:{plan.ApiPort}" : plan.At(plan.ApiPort);
        SettingMap document = Map(
            ("scope", Text(plan.Scope)), ("name", Text(plan.Name)),
            ("restapi", Map(("listen", Text(api)), ("connect_address", Text(plan.At(plan.ApiPort))))),
            ("raft", plan.Postgres is null ? raft.With("witness", Flag(true)) : raft));
        if (!hasEndpoint && !new HostPort(plan.Address, 0).IsLoopback)
            document = document.Merge(Map(("restapi", Map(("listen_localhost", Flag(true))))));
        if (plan.Site is { } site) document = document.With("site", Text(site));
        if (plan.Postgres is { } postgres) document = document.With("postgresql", PostgresSection(plan, postgres, wildcard));
        document = document.Merge(shared);

        var text = new StringBuilder("# Configuration of a patroni-raft node. This file contains passwords.\n"
            + "# After a change, run 'patroni-raft --validate-config FILE' and then\n"
            + $"# 'patroni-raft reload {SettingReader.Text(document["scope"])} {SettingReader.Text(document["name"])} --force'. See docs/configuration.md.\n");
        foreach (SettingEntry entry in document.Entries.OrderBy(static entry => (uint)Array.FindIndex(Sections, known => known.Section == entry.Key)))
        {
            string comment = Array.Find(Sections, known => known.Section == entry.Key).Comment ?? "Copied from another node.";
            if (comment.Length > 0) text.Append($"\n# {comment.Replace("\n", "\n# ", StringComparison.Ordinal)}\n");
            text.Append(YamlText.Block(new SettingMap([entry])));
        }
        return text.ToString();
    }

    private static SettingMap PostgresSection(NodePlan plan, PostgresPlan postgres, string? wildcard)
    {
        string own = plan.At(postgres.Port);
        string listen = wildcard is not null ? $"{wildcard}:{postgres.Port}" : new HostPort(plan.Address, 0).IsLoopback ? own : $"127.0.0.1,{own}";
        SettingMap section = Map(
            ("listen", Text(listen)), ("connect_address", Text(own)),
            ("data_dir", Text(postgres.DataDirectory)), ("bin_dir", Text(postgres.BinDirectory)),
            ("pgpass", Text(Path.Combine(postgres.DataDirectory + ".agent", "pgpass"))));
        return postgres.SocketDirectory is { } socket ? section.With("parameters", Map(("unix_socket_directories", Text(socket)))) : section;
    }

    private static SettingMap Login(string user) => Map(("username", Text(user)), ("password", Text(RaftPassword.Generate())));
}
