using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.StateMachine.Configuration.SettingSchemas;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Every key of a node's own configuration file as data.</summary>
public static class LocalConfigurationSchema
{
    private const SettingPlaces Local = SettingPlaces.Local;

    /// <summary>Sections of stores that this product replaces; named so that the message can say what to do.</summary>
    public static IReadOnlyList<string> ForeignStores { get; } = ["etcd", "etcd3", "consul", "zookeeper", "exhibitor", "kubernetes"];

    /// <summary>The whole file of one node.</summary>
    public static SettingSchema Root { get; } = new("", SettingType.Map, "A node's configuration.")
    {
        Places = Local,
        Children =
        [
            Of("name", SettingType.Text, "Name of the node, unique in the cluster.", "", Local, required: true),
            Of("scope", SettingType.Text, "Name of the cluster.", "", Local, required: true),
            Of("namespace", SettingType.Text, "Shown in /state only; there is no store to keep apart.", "/service", Local),
            Of("site", SettingType.Text,
                "Data center, zone or region of the node (Patroni 4.2). Among equally good nodes one of the primary's site is promoted, and a replica is "
                    + "cloned from its own site.", "", Local),
            Idle("thread_pool_size", SettingType.Integer, "Threads for requests to other nodes.", NoThreads),
            Idle("thread_stack_size", SettingType.Bytes, "Stack of each thread.", NoThreads),
            Log(),
            RestApi(),
            Ctl(),
            Raft(),
            Bootstrap(),
            PostgresqlSchema.Section with { Required = true },
            Watchdog(),
            Tags(),
            OnEvent(),
            Pooler(),
            OpenTelemetry(),
            Vip(),
        ],
    };

    /// <summary>The file of a witness: a voter without PostgreSQL.</summary>
    public static SettingSchema Witness { get; } = Root with
    {
        Children = [.. Root.Children.Select(c => c.Key == "postgresql" ? Optional(c) : c)],
    };

    private const string NoThreads = "requests wait without a thread of their own, so that there is no pool to size";

    /// <summary>A setting of Patroni that can have no effect here, with the reason.</summary>
    private static SettingSchema Idle(string key, SettingType type, string description, string why) =>
        Of(key, type, description, "", Local) with { NoEffect = why };

    private static SettingSchema Optional(SettingSchema section) =>
        section with { Required = false, Children = [.. section.Children.Select(c => c with { Required = false })] };

    private static SettingSchema Log() => Section("log", "Logging.",
    [
        Choice("type", "Form of the lines.", ["plain", "json"], "plain", Local),
        Choice("level", "Least level that is written.", ["DEBUG", "INFO", "WARN", "WARNING", "ERROR", "FATAL", "CRITICAL"], "INFO", Local),
        Choice("traceback_level", "Level from which events are written with the stack trace of an error; at DEBUG only while level is DEBUG too.",
            ["DEBUG", "INFO", "WARN", "WARNING", "ERROR", "FATAL", "CRITICAL"], "ERROR", Local),
        Of("format", SettingType.Any,
            "Form of a line with Python's fields, and node and source; with type json also a list of fields, each a name or 'field: other name'.",
            "%(asctime)s %(levelname)s [%(node)s] %(source)s: %(message)s", Local),
        Of("dateformat", SettingType.Text, "Form of times, with strftime's letters.", "", Local),
        new("static_fields", SettingType.Map, "Fields added to every line of type json.")
            { Places = Local, UserKeys = new("*", SettingType.Any, "a value of the user's own") },
        Ranged("max_queue_size", SettingType.Integer, "Lines kept while the target is slow; more are lost, and counted in the status. 0 keeps all.", 0, null,
            "1000", Local),
        Of("dir", SettingType.Text, "Directory for log files; standard error when absent.", "", Local),
        Ranged("file_num", SettingType.Integer, "Full log files kept; 0 writes one file without end.", 0, null, "4", Local),
        Ranged("file_size", SettingType.Bytes, "Size at which a new log file begins; 0 for never.", 0, null, "25000000", Local),
        Of("mode", SettingType.Scalar, "File mode of log files, octal.", "0600", Local),
        UserMap(
            "loggers",
            "Levels of single loggers, by the names of Patroni's modules (patroni.ha, patroni.api, patroni.postgresql, patroni.dcs) or of this program's "
                + "loggers, which the field name shows.", Local),
        Idle("deduplicate_heartbeat_logs", SettingType.Boolean, "Write equal heartbeat lines once.",
            "a turn of the HA loop that changes nothing writes no line; GET /patroni tells when the loop turned"),
    ], Local);

    private static SettingSchema Authentication(string whose) => Section("authentication", $"Basic authentication {whose}.",
    [
        Of("username", SettingType.Text, "User name.", places: Local, required: true),
        Of("password", SettingType.Secret, "Password.", places: Local, required: true),
    ], Local);

    private static SettingSchema RestApi() => Section("restapi", "The REST API.",
    [
        Of("listen", SettingType.HostPort, "host:port that the API listens on; ':8008' and '*:8008' are every address.", "", Local, required: true),
        Of("connect_address", SettingType.HostPort, "host:port under which others reach it.", "listen", Local),
        Authentication("of unsafe requests"),
        Of("certfile", SettingType.Text, "Certificate (PEM); with it the API speaks HTTPS.", "", Local),
        Of("keyfile", SettingType.Text, "Key of the certificate (PEM).", "", Local),
        Of("keyfile_password", SettingType.Secret, "Password of the key.", "", Local),
        Of("cafile", SettingType.Text, "CAs of client certificates (PEM).", "", Local),
        Of("ciphers", SettingType.Text, "Cipher suites of TLS 1.2, as OpenSSL names them; those of TLS 1.3 are always offered.", "", Local),
        Choice("verify_client", "Client certificates: for no, unsafe or all requests.", ["none", "optional", "required"], "none", Local),
        Of("allowlist", SettingType.TextList, "Hosts and networks that may send unsafe requests.", "", Local),
        Of("allowlist_include_members", SettingType.Boolean, "Members of the cluster are allowed too.", "false", Local),
        Of("trust_loopback", SettingType.Boolean,
            "Without raft.password, requests about the Raft group from this machine need no proof; a proxy on it passes them on for anybody.", "false", Local),
        UserMap("http_extra_headers", "Headers of every answer.", Local),
        UserMap("https_extra_headers", "Headers of every answer over HTTPS.", Local),
        Ranged("request_queue_size", SettingType.Integer, "Connections waiting to be accepted.", 0, 4096, "512", Local),
        Choice("server_tokens", "Content of the Server header.", ["minimal", "productonly", "original"], "original", Local),
        Idle("thread_pool_size", SettingType.Integer, "Threads for requests.", NoThreads),
    ], Local, required: true);

    private static SettingSchema Ctl() => Section("ctl", "How nodes and the command line call the API; restapi's values when absent.",
    [
        Authentication("that is sent"),
        Of("insecure", SettingType.Boolean, "Do not verify the server's certificate.", "false", Local),
        Of("cacert", SettingType.Text, "CAs of the servers (PEM).", "restapi.cafile", Local),
        Of("certfile", SettingType.Text, "Client certificate (PEM).", "", Local),
        Of("keyfile", SettingType.Text, "Key of the client certificate (PEM).", "", Local),
        Of("keyfile_password", SettingType.Secret, "Password of the key.", "", Local),
    ], Local);

    private static SettingSchema Raft() => Section("raft", "The nodes' own consensus group.",
    [
        Of("self_addr", SettingType.HostPort, "host:port of this node for the others; may be the API's with transport: http.", "", Local, required: true),
        Of("bind_addr", SettingType.HostPort, "host:port to listen on.", "self_addr", Local),
        new("partner_addrs", SettingType.TextList, "self_addr of the other first members; in a file with 'nodes' they are taken from there.")
            { Places = Local },
        Of("data_dir", SettingType.Text, "Directory of the replicated log.", "", Local, required: true),
        Of("password", SettingType.Secret, "Common secret; TLS keys are derived from it.", "", Local),
        Section("tls", "Certificate files instead of a password.",
        [
            Of("certfile", SettingType.Text, "Certificate (PEM).", "", Local, required: true),
            Of("keyfile", SettingType.Text, "Key (PEM).", "", Local, required: true),
            Of("cafile", SettingType.Text, "CAs of the other nodes (PEM).", "", Local, required: true),
        ], Local),
        Choice("transport", "How the consensus crosses the network; a group moves when all members have the same one.", ["tcp", "http"], "tcp", Local),
        Of("join", SettingType.TextList, "API addresses of running nodes; this node is added to their group.", "", Local),
        Choice(
            "join_policy", "Whether a node with 'join' asks to be added by itself, or waits for 'patroni-raft raft add'; with a password the default is auto.",
            ["ask", "auto"], "", Local),
        Ranged("election_timeout", SettingType.Duration, "Shortest silence of the Raft leader before an election; the longest is half as long again.", 100, 30_000,
            "500ms", Local),
        Of("min_timeout", SettingType.Duration, "Patroni's name for the shortest silence before an election; used when election_timeout is absent.", "", Local),
        Of("max_timeout", SettingType.Duration, "Patroni's name for the longest one; election_timeout is at least half of it.", "", Local),
        .. new[] { "connection_timeout", "append_entries_period", "connection_retry_time", "leader_fallback_timeout" }
            .Select(k => Idle(k, SettingType.Duration, "A timing of Patroni's former Raft.", "it follows from raft.election_timeout")),
    ], Local, required: true);

    private static SettingSchema Bootstrap() => Section("bootstrap", "How a new cluster begins; ignored afterwards.",
    [
        DynamicConfigurationSchema.Root with
            { Key = "dcs", Description = "The first dynamic configuration.", Places = Local, PlacesBelow = SettingPlaces.Dynamic },
        Of("method", SettingType.Text, "initdb, or the name of a section here with a command.", "initdb", Local),
        Of("initdb", SettingType.OptionList, "Options of initdb.", "", Local),
        Of("post_bootstrap", SettingType.Text, "Command run once after the first start, with the connection URL.", "", Local),
        Of("post_init", SettingType.Text, "Older name of post_bootstrap.", "", Local),
        Of("pg_hba", SettingType.TextList, "Older place of postgresql.pg_hba; used when that has no lines.", "", Local),
        Idle("users", SettingType.Any, "Database users made at the beginning.", "Patroni 4 has none either: create the users in post_bootstrap"),
    ], Local) with
    {
        CommandSections = UserMap("*", "A bootstrap method of the user's own; its further keys become arguments of the command.", Local, known:
        [
            Of("command", SettingType.Text, "The command that creates the data directory.", "", Local, required: true),
            Of("keep_existing_recovery_conf", SettingType.Boolean, "Keep the recovery settings that the command wrote.", "false", Local),
            Of("map_tablespaces", SettingType.Boolean,
                "The command restores tablespaces into the directory that --tablespaces names; 'patroni-raft restore' needs it where there are some.", "false",
                Local),
            Of("no_params", SettingType.Boolean, "Call the command without the standard arguments.", "false", Local),
            UserMap("recovery_conf", "Recovery settings for the first start.", Local),
        ]),
    };

    private static SettingSchema OnEvent() => Section("on_event", "A command that is told what happens in the cluster.",
    [
        Of("command", SettingType.Text, "The command; one event as JSON is its standard input.", "", Local, required: true),
        Of("events", SettingType.TextList, "Types of events that it is told, as 'type' in 'patroni-raft events --format json' has them.", "all", Local),
        Ranged("timeout", SettingType.Duration, "When a call that does not end is killed.", 100, 3_600_000, "30", Local),
    ], Local);

    private static SettingSchema Pooler() =>
        Section("pooler", "PgBouncers whose clients wait during a switchover instead of losing their connections; the same on every node with PostgreSQL.",
    [
        Of("hosts", SettingType.TextList, "host:port of every PgBouncer; without a port it is 6432.", "", Local, required: true),
        Of("username", SettingType.Text, "One of its admin_users.", "", Local, required: true),
        Of("password", SettingType.Secret, "Password of that user.", "", Local),
        Of("sslmode", SettingType.Text, "libpq sslmode of these connections.", "prefer", Local),
        Of("sslrootcert", SettingType.Text, "CAs of the PgBouncers (PEM).", "", Local),
        Of("databases", SettingType.TextList,
            "The databases whose clients wait, as PgBouncer names them: those that lead to the primary. Clusters that share a PgBouncer must each name theirs.", "all", Local),
        Ranged("pause_timeout", SettingType.Duration, "How long transactions may take to end; then the switchover is given up, and nothing has happened.", 100,
            600_000, "3", Local),
        Ranged("resume_timeout", SettingType.Duration,
            "After how long every node lets clients go on, whatever became of the switchover; more than pause_timeout.", 1_000, 3_600_000, "15", Local),
    ], Local);

    private static SettingSchema OpenTelemetry() => Section("opentelemetry", "Metrics for an OpenTelemetry collector, beside GET /metrics.",
    [
        Of("endpoint", SettingType.Text, "Address of the collector for OTLP over HTTP, without /v1/metrics; nothing is sent without it.", "", Local),
        Ranged("interval", SettingType.Duration, "How often they are sent.", 1_000, 3_600_000, "15", Local),
        UserMap("headers", "Headers of each request, such as Authorization.", Local) with { UserKeys = new("*", SettingType.Secret, "Value of the header.") },
    ], Local);

    private static SettingSchema Vip() => Section("vip", "Addresses that are always where the primary is; the same on every node with PostgreSQL.",
    [
        Of("addresses", SettingType.TextList, "The addresses with the length of their subnet, 10.0.0.100/24 or 2001:db8::100/64.", "", Local, required: true),
        Of("interface", SettingType.Text, "The network interface that has them while this node is primary.", "", Local, required: true),
    ], Local);

    private static SettingSchema Watchdog() => Section("watchdog", "The kernel's watchdog.",
    [
        Choice("mode", "Use of the watchdog.", ["off", "automatic", "auto", "required", "require"], "automatic", Local, type: SettingType.BooleanOrChoice),
        Of("device", SettingType.Text, "Device file (or a named pipe, which gets the commands in words, for drills).", "/dev/watchdog", Local),
        Ranged("safety_margin", SettingType.Integer, "Seconds between its action and the end of the lease; -1 is half of ttl.", -1, 86_400, "5", Local),
    ], Local);

    private static SettingSchema Tags() => UserMap("tags", "Properties of the node; further keys are the user's own.", Local, known:
    [
        Of("nofailover", SettingType.Boolean, "Never elected.", "false", Local),
        Ranged("failover_priority", SettingType.Integer, "Preferred among equals; 0 is never elected.", int.MinValue, int.MaxValue, "1", Local),
        Of("noloadbalance", SettingType.Boolean, "Not a replica for load balancers.", "false", Local),
        Of("clonefrom", SettingType.Boolean, "New replicas are cloned from here.", "false", Local),
        Of("replicatefrom", SettingType.Text, "Name of the node to stream from, as long as that node streams itself; else it is the leader.", "", Local),
        Of("nosync", SettingType.Boolean, "Never a synchronous standby.", "false", Local),
        Ranged("sync_priority", SettingType.Integer, "Preferred as synchronous standby; 0 is never.", int.MinValue, int.MaxValue, "1", Local),
        Of("nostream", SettingType.Boolean, "Take WAL from the archive only (restore_command), and never stream.", "false", Local),
    ]);
}
