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
    public static SettingSchema Root { get; } = SecretFileKeys.AddTo(new("", SettingType.Map, "A node's configuration.")
    {
        Places = Local,
        Children =
        [
            Of("name", SettingType.Text, "Name of the node, unique in the cluster.", "", Local, required: true),
            Of("scope", SettingType.Text, "Name of the cluster.", "", Local, required: true),
            Of("namespace", SettingType.Text, "Accepted for compatibility. Only shown in GET /state.", "/service", Local),
            Of("site", SettingType.Text,
                "Data center, zone or region of the node (Patroni 4.2). Among equal candidates, a failover prefers the primary's site. A replica is "
                    + "cloned from its own site.", "", Local),
            Idle("thread_pool_size", SettingType.Integer, "Threads for requests to other nodes.", NoThreads),
            Idle("thread_stack_size", SettingType.Bytes, "Stack size of each thread.", NoThreads),
            Log(),
            RestApi(),
            Ctl(),
            Tls(),
            Raft(),
            Bootstrap(),
            WithBaseParameters(WithSecondPasswords(PostgresqlSchema.Section)) with { Required = true },
            Watchdog(),
            Tags(),
            OnEvent(),
            Pooler(),
            OpenTelemetry(),
            Vip(),
        ],
    });

    /// <summary>The file of a witness: a voter without PostgreSQL.</summary>
    public static SettingSchema Witness { get; } = Root with
    {
        Children = [.. Root.Children.Select(c => c.Key == "postgresql" ? Optional(c) : c)],
    };

    private const string NoThreads = "the agent handles requests asynchronously";

    /// <summary>A setting of Patroni that can have no effect here, with the reason.</summary>
    private static SettingSchema Idle(string key, SettingType type, string description, string why) =>
        Of(key, type, description, "", Local) with { NoEffect = why };

    private static SettingSchema Optional(SettingSchema section) =>
        section with { Required = false, Children = [.. section.Children.Select(c => c with { Required = false })] };

    private static SettingSchema SecondPassword(string use) =>
        Of("second_password", SettingType.Secret, $"Second password during a password change. {use} See docs/security.md.", "", Local);

    private static SettingSchema WithSecondPasswords(SettingSchema section) => section with
    {
        Children =
        [
            .. section.Children.SelectMany(static IEnumerable<SettingSchema> (child) => child is { Key: "password", Type: SettingType.Secret }
                ? [child, SecondPassword("Tried when PostgreSQL rejects the password.")]
                : [WithSecondPasswords(child)]),
        ],
    };

    private static SettingSchema Log() => Section("log", "The agent log.",
    [
        Choice("type", "Log format.", ["plain", "json"], "plain", Local),
        Choice("level", "Minimum log level.", ["DEBUG", "INFO", "WARN", "WARNING", "ERROR", "FATAL", "CRITICAL"], "INFO", Local),
        Choice("traceback_level", "Minimum level of log lines that include a stack trace. DEBUG takes effect only while log.level is DEBUG.",
            ["DEBUG", "INFO", "WARN", "WARNING", "ERROR", "FATAL", "CRITICAL"], "ERROR", Local),
        Of("format", SettingType.Any,
            "Line format, with Python's logging fields plus node and source. Type json also accepts a list of 'field' or 'field: other name' items.",
            "%(asctime)s %(levelname)s [%(node)s] %(source)s: %(message)s", Local),
        Of("dateformat", SettingType.Text, "Timestamp format, in strftime notation.", "", Local),
        new("static_fields", SettingType.Map, "Fields added to every line of type json.")
            { Places = Local, UserKeys = new("*", SettingType.Any, "A custom value.") },
        Ranged("max_queue_size", SettingType.Integer, "Lines to buffer while the log destination is slow. Further lines are dropped and counted in GET /patroni. 0 means no limit.", 0, null,
            "1000", Local),
        Of("dir", SettingType.Text, "Directory for log files. By default, the agent logs to standard error.", "", Local),
        Ranged("file_num", SettingType.Integer, "Number of rotated log files to keep. 0 disables rotation.", 0, null, "4", Local),
        Ranged("file_size", SettingType.Bytes, "Size at which the log file is rotated. 0 disables rotation.", 0, null, "25000000", Local),
        Of("mode", SettingType.Scalar, "File mode of log files, octal.", "0600", Local),
        UserMap(
            "loggers",
            "Levels of individual loggers. Use the names of Patroni's modules (patroni.ha, patroni.api, patroni.postgresql, patroni.dcs) or of the agent's "
                + "loggers, as shown by the log field 'name'.", Local),
        Idle("deduplicate_heartbeat_logs", SettingType.Boolean, "Log repeated heartbeat lines once.",
            "the agent does not log a line for every HA loop iteration; GET /patroni shows when the HA loop last ran"),
    ], Local);

    private static SettingSchema Authentication(string whose, string second) => Section("authentication", $"Basic authentication {whose}.",
    [
        Of("username", SettingType.Text, "User name.", places: Local, required: true),
        Of("password", SettingType.Secret, "Password.", places: Local, required: true),
        Of("second_username", SettingType.Text, "User name that belongs to second_password.", "username", Local),
        SecondPassword(second),
    ], Local);

    private static SettingSchema RestApi() => Section("restapi", "The REST API.",
    [
        Of("listen", SettingType.HostPort, "Listen address of the REST API, as host:port. ':8008' and '*:8008' mean all addresses.", "", Local, required: true),
        Of("connect_address", SettingType.HostPort, "Address of the REST API for other nodes and clients.", "listen", Local),
        Authentication("required for POST, PUT, PATCH and DELETE requests", "The API accepts both."),
        Of("certfile", SettingType.Text, "Server certificate (PEM). Enables HTTPS.", "", Local),
        Of("keyfile", SettingType.Text, "Key of the certificate (PEM).", "", Local),
        Of("keyfile_password", SettingType.Secret, "Password of the key.", "", Local),
        Of("cafile", SettingType.Text, "CAs of client certificates (PEM).", "", Local),
        Of("ciphers", SettingType.Text, "TLS 1.2 cipher suites, in OpenSSL notation. The TLS 1.3 suites are always offered.", "", Local),
        Choice("verify_client", "Require a client certificate: never (none), for write requests (optional), or for all requests (required).", ["none", "optional", "required"], "none", Local),
        Of("allowlist", SettingType.TextList, "Hosts and networks that may send write requests.", "", Local),
        Of("allowlist_include_members", SettingType.Boolean, "Add the addresses of all members to the allowlist.", "false", Local),
        Of("listen_localhost", SettingType.Boolean,
            "Also listen on 127.0.0.1, if the port is free there and is not shared with Raft.", "false", Local),
        Of("trust_loopback", SettingType.Boolean,
            "Without raft.password: accept unauthenticated Raft group requests from loopback. Unsafe with a proxy on this machine.", "false", Local),
        Of("trust_local_users", SettingType.Boolean,
            "Accept write requests without credentials from root and the agent's user on this machine. Unsafe with a proxy that runs as such a user.",
            "false", Local),
        UserMap("http_extra_headers", "Headers added to every response.", Local),
        UserMap("https_extra_headers", "Headers added to every HTTPS response.", Local),
        Ranged("request_queue_size", SettingType.Integer, "Listen backlog of the REST API.", 0, 4096, "512", Local),
        Choice("server_tokens", "Content of the Server header.", ["minimal", "productonly", "original"], "original", Local),
        Idle("thread_pool_size", SettingType.Integer, "Threads for requests.", NoThreads),
    ], Local, required: true);

    private static SettingSchema Ctl() => Section("ctl", "Settings for REST API requests from agents and the command line.",
    [
        Authentication("to send. The default is restapi.authentication", "An agent sends it when another node rejects the password."),
        Of("insecure", SettingType.Boolean, "Do not verify the server's certificate.", "false", Local),
        Of("cacert", SettingType.Text, "CAs of the servers (PEM).", "restapi.cafile", Local),
        Of("certfile", SettingType.Text, "Client certificate (PEM).", "", Local),
        Of("keyfile", SettingType.Text, "Key of the client certificate (PEM).", "", Local),
        Of("keyfile_password", SettingType.Secret, "Password of the key.", "", Local),
    ], Local);

    private static SettingSchema Tls() => Section("tls", "The node's managed certificate, after 'init' or 'tls enable'. See docs/tls.md.",
    [
        Of("endpoint", SettingType.Text,
            "Host name or address under which clients reach the primary, such as a load balancer's. Used in the certificate, "
                + "and in the connection strings of dsn and tls show.", "", Local),
        Of("names", SettingType.TextList, "Further host names and IP addresses, such as those of a load balancer.", "", Local),
        Ranged("certificate_lifetime", SettingType.Duration, "Validity of a certificate. The agent renews it after a third of this time.",
            10_000, 825 * 86_400_000L, "90d", Local),
    ], Local);

    private static SettingSchema Raft() => Section("raft", "The built-in Raft group, which replaces Patroni's DCS.",
    [
        Of("self_addr", SettingType.HostPort, "Raft address of this node, as host:port. With transport: http, this can be the REST API's address.", "", Local, required: true),
        Of("bind_addr", SettingType.HostPort, "Listen address for Raft connections.", "self_addr", Local),
        new("partner_addrs", SettingType.TextList, "The self_addr of each other initial member. The default comes from the 'nodes' section, if present.")
            { Places = Local },
        Of("data_dir", SettingType.Text, "Directory of the Raft log.", "", Local, required: true),
        Of("password", SettingType.Secret, "Shared secret of all nodes, from which the TLS keys are derived. Required beyond loopback, unless raft.tls is set.", "", Local),
        SecondPassword("Two nodes connect if they have a password in common."),
        Section("tls", "Certificate files instead of a password.",
        [
            Of("certfile", SettingType.Text, "Certificate (PEM).", "", Local, required: true),
            Of("keyfile", SettingType.Text, "Key (PEM).", "", Local, required: true),
            Of("cafile", SettingType.Text, "CAs of the other nodes (PEM).", "", Local, required: true),
        ], Local),
        Choice("transport", "Network protocol for Raft. A running group switches when all members have the new value.", ["tcp", "http"], "tcp", Local),
        Of("join", SettingType.TextList, "REST API URLs of running nodes, for joining an existing cluster.", "", Local),
        Choice(
            "join_policy", "With 'join': auto joins automatically, and ask waits for 'patroni-raft raft add ADDRESS'. The default is auto with raft.password, otherwise ask.",
            ["ask", "auto"], "", Local),
        Of("voter", SettingType.Boolean, "Whether this node votes in the Raft group. A non-voter does not count for the quorum, and acts as if it had the tags nofailover and nosync. A reload applies a change.", "true", Local),
        Of("witness", SettingType.Boolean, "Run this node as a witness, without PostgreSQL. The command 'witness' has the same effect.", "false", Local),
        Ranged("election_timeout", SettingType.Duration, "Time without a heartbeat from the Raft leader before a Raft election starts. Randomized up to 1.5 times this value.", 100, 30_000,
            "500ms", Local),
        Of("min_timeout", SettingType.Duration, "Patroni's minimum Raft election timeout. Used if election_timeout is absent.", "", Local),
        Of("max_timeout", SettingType.Duration, "Patroni's maximum Raft election timeout. If election_timeout is absent, at least half of this value is used.", "", Local),
        .. new[] { "connection_timeout", "append_entries_period", "connection_retry_time", "leader_fallback_timeout" }
            .Select(k => Idle(k, SettingType.Duration, "A timing of Patroni's pysyncobj Raft.", "the value is derived from raft.election_timeout")),
    ], Local, required: true);

    private static SettingSchema Bootstrap() => Section("bootstrap", "Settings for the bootstrap of a new cluster. Editing this section does not change a running cluster.",
    [
        DynamicConfigurationSchema.Root with
            { Key = "dcs", Description = "The initial dynamic configuration.", Places = Local, PlacesBelow = SettingPlaces.Dynamic },
        Of("method", SettingType.Text, "initdb, or the name of a custom method defined in this section.", "initdb", Local),
        Of("initdb", SettingType.OptionList, "Options of initdb. The defaults are data checksums, peer authentication and SCRAM.", "", Local),
        Of("post_bootstrap", SettingType.Text, "Command run once after the first start, with the connection URL.", "", Local),
        Of("post_init", SettingType.Text, "Older name of post_bootstrap.", "", Local),
        Of("pg_hba", SettingType.TextList, "Older location of postgresql.pg_hba. Used if postgresql.pg_hba is empty.", "", Local),
        Idle("users", SettingType.Any, "Database users to create.", "Patroni 4 also removed this feature; create the users in post_bootstrap"),
    ], Local) with
    {
        CommandSections = UserMap("*", "A custom bootstrap method. Other keys become arguments of the command.", Local, known:
        [
            Of("command", SettingType.Text, "The command that creates the data directory.", "", Local, required: true),
            Of("keep_existing_recovery_conf", SettingType.Boolean, "Keep the recovery settings that the command wrote.", "false", Local),
            Of("map_tablespaces", SettingType.Boolean,
                "The command restores tablespaces into the directory given by --tablespaces. Required by 'patroni-raft restore' if the cluster has tablespaces.", "false",
                Local),
            Of("no_params", SettingType.Boolean, "Call the command without the standard arguments.", "false", Local),
            UserMap("recovery_conf", "Recovery settings for the first start.", Local),
        ]),
    };

    private static SettingSchema OnEvent() => Section("on_event", "A script to run for cluster events.",
    [
        Of("command", SettingType.Text, "The command to run. Each call receives an event as JSON on standard input.", "", Local, required: true),
        Of("events", SettingType.TextList, "Event types to pass to the command. See docs/events.md.", "all", Local),
        Ranged("timeout", SettingType.Duration, "Time after which the agent kills the command.", 100, 3_600_000, "30", Local),
    ], Local);

    private static SettingSchema Pooler() =>
        Section("pooler", "PgBouncer instances to pause during a switchover, so clients keep their connections. Use the same values on every node with PostgreSQL.",
    [
        Of("hosts", SettingType.TextList, "host:port of every PgBouncer that is not from 'proxy setup'. The default port is 6432.", "", Local),
        Of("username", SettingType.Text, "A user listed in PgBouncer's admin_users. Required with hosts.", "", Local),
        Of("password", SettingType.Secret, "Password of that user.", "", Local),
        Of("sslmode", SettingType.Text, "libpq sslmode of these connections.", "prefer", Local),
        Of("sslrootcert", SettingType.Text, "CAs of the PgBouncers (PEM).", "", Local),
        Of("databases", SettingType.TextList,
            "PgBouncer databases to pause: the entries that route to the primary. Required if several clusters share a PgBouncer.", "all", Local),
        Ranged("pause_timeout", SettingType.Duration, "How long to wait for open transactions. After this timeout, the switchover is cancelled and the primary keeps running.", 100,
            600_000, "3", Local),
        Ranged("resume_timeout", SettingType.Duration,
            "Time after which PgBouncer is resumed, even if the switchover has not finished. Must exceed pause_timeout.", 1_000, 3_600_000, "15", Local),
    ], Local);

    private static SettingSchema OpenTelemetry() => Section("opentelemetry", "Export of the metrics to an OpenTelemetry collector.",
    [
        Of("endpoint", SettingType.Text, "Address of the collector for OTLP over HTTP, without /v1/metrics. Enables the export.", "", Local),
        Ranged("interval", SettingType.Duration, "Time between exports.", 1_000, 3_600_000, "15", Local),
        UserMap("headers", "Headers of each request, such as Authorization.", Local) with { UserKeys = new("*", SettingType.Secret, "Value of the header.") },
        UserMap(SecretFileKeys.HeaderFiles, "Further headers, each with the file that contains its value.", Local)
            with { UserKeys = new("*", SettingType.Text, "Path of the file.") },
    ], Local);

    private static SettingSchema Vip() => Section("vip", "Virtual IP addresses that move with the primary. Use the same addresses on every node with PostgreSQL.",
    [
        Of("addresses", SettingType.TextList, "Addresses with a prefix length, such as 10.0.0.100/24 or 2001:db8::100/64.", "", Local, required: true),
        Of("interface", SettingType.Text, "Network interface for the addresses.", "", Local, required: true),
    ], Local);

    private static SettingSchema Watchdog() => Section("watchdog", "The kernel's watchdog.",
    [
        Choice("mode", "automatic uses the watchdog if available. With required, a node without a working watchdog cannot be the leader.", ["off", "automatic", "auto", "required", "require"], "automatic", Local, type: SettingType.BooleanOrChoice),
        Of("device", SettingType.Text, "Watchdog device. For drills, a named pipe receives the commands as text.", "/dev/watchdog", Local),
        Ranged("safety_margin", SettingType.Integer, "Seconds between the watchdog reset and the expiry of the lease. -1 means half of ttl.", -1, 86_400, "5", Local),
    ], Local);

    private static SettingSchema Tags() => UserMap("tags", "Tags of the node. Custom tags are allowed.", Local, known:
    [
        Of("nofailover", SettingType.Boolean, "Never elect this node as leader.", "false", Local),
        Ranged("failover_priority", SettingType.Integer, "Among candidates with equal WAL, the highest priority wins. 0 or less means nofailover.", int.MinValue, int.MaxValue, "1", Local),
        Of("noloadbalance", SettingType.Boolean, "GET /replica returns 503, so load balancers skip this replica.", "false", Local),
        Of("clonefrom", SettingType.Boolean, "Prefer this node as the source for cloning replicas.", "false", Local),
        Of("replicatefrom", SettingType.Text, "Upstream member for cascading replication. While the upstream is not streaming, this node follows the leader.", "", Local),
        Of("nosync", SettingType.Boolean, "Never choose this node as a synchronous standby.", "false", Local),
        Ranged("sync_priority", SettingType.Integer, "A node with a higher priority is preferred as synchronous standby. 0 or less means nosync.", int.MinValue, int.MaxValue, "1", Local),
        Of("nostream", SettingType.Boolean, "Take WAL from the archive only (restore_command), and never stream.", "false", Local),
    ]);

    private static SettingSchema WithBaseParameters(SettingSchema section) => section with
    {
        Children =
        [
            .. section.Children,
            UserMap(EffectivePostgres.BaseParameters, "PostgreSQL parameters that apply unless the dynamic configuration sets them. Local only."),
        ],
    };
}
