using System.Globalization;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench;

internal enum SystemUnderTest
{
    /// <summary>PostgreSQL without a manager.</summary>
    Postgres,
    Patroni,
    PatroniRaft,
}

/// <summary>The three timings that decide how fast a failure is noticed; seconds, as in the dynamic configuration.</summary>
internal sealed record Timing(double TtlSeconds, double LoopWaitSeconds, double RetryTimeoutSeconds)
{
    /// <summary>Patroni accepts no ttl below 20.</summary>
    public static readonly Timing PatroniLowest = new(20, 1, 3);

    /// <summary>What Patroni has when nothing is set.</summary>
    public static readonly Timing PatroniUsual = new(30, 10, 10);

    /// <summary>What patroni-raft has when nothing is set.</summary>
    public static readonly Timing OursUsual = new(10, 2, 3);

    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"ttl {TtlSeconds} loop_wait {LoopWaitSeconds} retry_timeout {RetryTimeoutSeconds}");
}

/// <summary>Where the programs are found; an empty path means that the system is not measured.</summary>
internal sealed record Workplace(string PostgresBin, string PatroniRaft, string Patroni, string Etcd);

/// <summary>One member of a cluster under test.</summary>
internal sealed record NodeAddress(string Name, string Directory, int PostgresPort, int ApiPort, int ConsensusPort, int EtcdClientPort)
{
    /// <summary>Loopback, or the address in a network of its own.</summary>
    public string Host { get; init; } = "127.0.0.1";

    /// <summary>Where everybody is who connects to it.</summary>
    public string Clients => Host == "127.0.0.1" ? "127.0.0.1/32" : "10.77.0.0/16";

    public string Postgres => Settings.Address(Host, PostgresPort);

    public string Api => Settings.Address(Host, ApiPort);

    public string Consensus => Settings.Address(Host, ConsensusPort);

    public string EtcdClient => Settings.Address(Host, EtcdClientPort);

    public string DataDirectory => Path.Combine(Directory, "data");

    /// <summary>Exists after <see cref="Settings.CollectLog"/>.</summary>
    public string PostgresLog => Path.Combine(Directory, "postgresql.log");

    /// <summary>Carried by every process of this "host", so that a crash of it kills them all.</summary>
    public string Mark => "PATRONI_RAFT_BENCH_NODE=" + Directory;
}

internal static class Settings
{
    /// <summary>What both systems are given alike: the Patroni schema without its section for the consensus store.</summary>
    public static JsonObject Common(NodeAddress node, ClusterPlan plan, string postgresBin) => new()
    {
        ["scope"] = plan.Scope,
        ["name"] = node.Name,
        ["restapi"] = new JsonObject { ["listen"] = node.Api, ["connect_address"] = node.Api, ["allowlist"] = new JsonArray("0.0.0.0/0") },
        ["bootstrap"] = new JsonObject
        {
            ["dcs"] = new JsonObject
            {
                ["ttl"] = Number(plan.Timing.TtlSeconds),
                ["loop_wait"] = Number(plan.Timing.LoopWaitSeconds),
                ["retry_timeout"] = Number(plan.Timing.RetryTimeoutSeconds),
                ["synchronous_mode"] = plan.SynchronousMode is "quorum" ? "quorum" : plan.SynchronousMode is not null,
                ["maximum_lag_on_failover"] = 16 * 1024 * 1024,
                ["postgresql"] = new JsonObject
                {
                    ["use_pg_rewind"] = true,
                    ["parameters"] = new JsonObject
                    { ["max_connections"] = 50, ["wal_keep_size"] = "256MB", ["max_replication_slots"] = 10 },
                },
            },
            ["initdb"] = new JsonArray("data-checksums", new JsonObject { ["encoding"] = "UTF8" }, new JsonObject { ["locale"] = "C" }),
        },
        ["postgresql"] = new JsonObject
        {
            ["listen"] = node.Postgres,
            ["connect_address"] = node.Postgres,
            ["data_dir"] = node.DataDirectory,
            ["bin_dir"] = postgresBin,
            ["pgpass"] = Path.Combine(node.Directory, "pgpass"),
            ["authentication"] = new JsonObject
            {
                ["superuser"] = new JsonObject { ["username"] = "postgres", ["password"] = "bench" },
                ["replication"] = new JsonObject { ["username"] = "replicator", ["password"] = "bench" },
            },
            ["pg_hba"] = new JsonArray(
                "local all all trust", $"host all all {node.Clients} trust", $"host replication replicator {node.Clients} trust"),
            ["parameters"] = new JsonObject { ["unix_socket_directories"] = node.Directory, ["shared_buffers"] = "32MB" },
        },
    };

    /// <summary>Separates PostgreSQL's log from the agent's.</summary>
    public static void CollectLog(NodeAddress node, JsonObject settings)
    {
        var parameters = settings["postgresql"]!["parameters"]!;
        parameters["logging_collector"] = "on";
        parameters["log_directory"] = node.Directory;
        parameters["log_filename"] = Path.GetFileName(node.PostgresLog);
    }

    public static string Local(int port) => Address("127.0.0.1", port);

    public static string Address(string host, int port) => string.Create(CultureInfo.InvariantCulture, $"{host}:{port}");

    /// <summary>Whole numbers stay whole: Patroni refuses 20.0 where it wants 20.</summary>
    public static JsonNode Number(double value) => value == Math.Floor(value) ? (long)value : value;
}
