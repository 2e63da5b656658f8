using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Api;

/// <summary>The examples of Patroni's page on its REST API in its order, on one cluster: every step finds what the one before it left.</summary>
public sealed class ReferenceExamplesTests
{
    private const string Before =
        """{"ttl":30,"loop_wait":10,"retry_timeout":10,"maximum_lag_on_failover":1048576,"synchronous_mode":false,"postgresql":{"use_slots":true,"use_pg_rewind":true,"parameters":{"hot_standby":"on","wal_log_hints":"on","wal_level":"hot_standby","max_wal_senders":5,"max_replication_slots":5,"max_connections":"100"}}}""";

    private const string Rewritten =
        """{"maximum_lag_on_failover":1048576,"retry_timeout":10,"postgresql":{"use_slots":true,"use_pg_rewind":true,"parameters":{"hot_standby":"on","wal_log_hints":"on","wal_level":"hot_standby","unix_socket_directories":".","max_wal_senders":5}},"loop_wait":3,"ttl":20}""";

    /// <summary>The page's metrics; patroni_master has been patroni_primary since Patroni 4.</summary>
    private static readonly string[] Metrics =
    [
        "version", "postgres_running", "postmaster_start_time", "primary", "xlog_location", "standby_leader", "replica", "sync_standby",
        "xlog_received_location", "xlog_replayed_location",
        "xlog_replayed_timestamp", "xlog_paused", "postgres_streaming", "postgres_in_archive_recovery", "postgres_server_version", "cluster_unlocked",
        "postgres_timeline", "dcs_last_seen",
        "pending_restart", "is_paused",
    ];

    [Fact]
    public Task Every_example_works_as_printed() => TestCluster.RunAsync(ClusterOptions.Calm with { Dynamic = Before }, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), replica = await cluster.ReplicaAsync();
        await ListAsync(cluster);
        await HealthChecksAsync(primary, replica);
        await MonitoringAsync(primary, replica);
        await ConfigureAsync(cluster, primary);
        (primary, replica) = await FailOverAsync(cluster);
        await cluster.WholeAsync();
        await ClusterStatusAsync(replica);
        await OperateAsync(cluster, replica, primary);
        await cluster.WholeAsync();
    });

    /// <summary><c>patronictl list</c>: replicas say how they replicate.</summary>
    private static Task ListAsync(TestCluster cluster) => Wait.UntilAsync("a list with a leader that runs and two replicas that stream", async () =>
    {
        string list = (await cluster.CommandAsync("list")).Output;
        return (list.Split("| Leader  | running ").Length, list.Split("| Replica | streaming ").Length) == (2, 3);
    });

    private static async Task HealthChecksAsync(TestNode primary, TestNode replica)
    {
        foreach ((string path, int onPrimary, int onReplica) in new[]
        {
            ("/", 200, 503), ("/primary", 200, 503), ("/read-write", 200, 503), ("/standby-leader", 503, 503), ("/leader", 200, 503), ("/replica", 503, 200),
            ("/replica?lag=1048576", 503, 200),
            ("/replica?lag=1024kB", 503, 200), ("/replica?lag=10MB", 503, 200), ("/replica?lag=1GB", 503, 200),
            ("/replica?tag_key1=value1&tag_key2=value2", 503, 503),
            ("/?tag_key1=value1&tag_key2=value2", 200, 503), ("/leader?tag_key1=value1&tag_key2=value2", 200, 503),
            ("/standby_leader?tag_key1=value1&tag_key2=value2", 503, 503),
            ("/read-only", 200, 200), ("/synchronous", 503, 503), ("/sync", 503, 503), ("/read-only-sync", 200, 503), ("/asynchronous", 503, 200),
            ("/async?lag=1GB", 503, 200), ("/health", 200, 200),
            ("/liveness", 200, 200), ("/readiness", 200, 200),
        })
        {
            Assert.Equal((path, onPrimary, onReplica), (path, (await primary.GetAsync(path)).Status, (await replica.GetAsync(path)).Status));
        }
    }

    private static async Task MonitoringAsync(TestNode primary, TestNode replica)
    {
        JsonNode status = (await primary.GetAsync("/patroni")).Json!, standby = (await replica.GetAsync("/patroni")).Json!;
        foreach (string key in (string[])["state", "postmaster_start_time", "role", "server_version", "timeline", "database_system_identifier"])
            Assert.NotNull(status[key]);
        Assert.NotNull(status["xlog"]!["location"]);
        Assert.NotNull(status["patroni"]!["version"]);
        Assert.Equal("streaming", (string?)standby["replication_state"]);
        Assert.False((bool?)standby["xlog"]!["paused"]);
        string metrics = (await primary.GetAsync("/metrics")).Body;
        Assert.All(Metrics, name => Assert.Contains($"\npatroni_{name}{{scope=\"{TestCluster.Scope}\"", metrics, StringComparison.Ordinal));
    }

    private static async Task ConfigureAsync(TestCluster cluster, TestNode primary)
    {
        await SameAsync(primary, Before);
        JsonNode expected = JsonNode.Parse(Before)!;
        expected["ttl"] = 20;
        expected["loop_wait"] = 5;
        expected["postgresql"]!["parameters"]!["max_connections"] = "101";
        await ChangeAsync(primary, HttpMethod.Patch, """{"loop_wait":5,"ttl":20,"postgresql":{"parameters":{"max_connections":"101"}}}""",
            expected.ToJsonString());
        foreach (TestNode node in cluster.DataNodes)
            await Wait.UntilAsync($"pending_restart of {node.Name}", async () => (bool?)(await node.GetAsync("/patroni")).Json?["pending_restart"] == true);
        JsonNode timings = (await primary.GetAsync("/patroni")).Json!["raft"]!["timings"]!;
        Assert.Equal((20, 1, 9.15), ((int)timings["ttl"]!, (int)timings["loop_wait"]!, (double)timings["retry_timeout"]!));
        Assert.NotNull(timings["fitted"]);

        (expected["postgresql"]!["parameters"] as JsonObject)!.Remove("max_connections");
        await ChangeAsync(primary, HttpMethod.Patch, """{"postgresql":{"parameters":{"max_connections":null}}}""", expected.ToJsonString());
        foreach (TestNode node in cluster.DataNodes)
            await Wait.UntilAsync($"no pending_restart of {node.Name}",
                async () => (await node.GetAsync("/patroni")).Json is { } status && status["pending_restart"] is null);

        await ChangeAsync(primary, HttpMethod.Put, Rewritten, Rewritten);
        await ChangeAsync(primary, HttpMethod.Patch, """{"ttl":20,"loop_wait":2}""",
            Rewritten.Replace("\"loop_wait\":3", "\"loop_wait\":2", StringComparison.Ordinal));
    }

    private static async Task<(TestNode Former, TestNode Leader)> FailOverAsync(TestCluster cluster)
    {
        (TestNode primary, TestNode target) = await cluster.MoveAsync(static async (_, candidate) =>
            Assert.Equal((200, $"Successfully failed over to \"{candidate.Name}\""),
                await PostAsync(HttpMethod.Post, candidate, "/failover", new JsonObject { ["candidate"] = candidate.Name })));
        var schedule = new JsonObject { ["leader"] = target.Name, ["scheduled_at"] = "2031-09-24T12:00+00" };
        ApiAnswer scheduled = await Rest.SendAsync(HttpMethod.Post, primary.ApiUrl + "/switchover", schedule, Wait.Seconds);
        Assert.Equal((202, "Switchover scheduled"), (scheduled.Status, scheduled.Body));
        return (primary, target);
    }

    private static async Task ClusterStatusAsync(TestNode leader)
    {
        JsonNode cluster = await Wait.ForAsync("all members to have told that they stream, and the leader to have heard of the schedule", async () =>
            (await leader.GetAsync("/cluster")).Json is { } answer && answer["scheduled_switchover"] is not null
                && ((JsonArray)answer["members"]!).Count(static member => (string?)member!["state"] == "streaming") == 2 ? answer : null);
        foreach (JsonNode? member in (JsonArray)cluster["members"]!)
        {
            foreach (string key in (string[])["name", "host", "port", "role", "state", "api_url", "timeline"]) Assert.NotNull(member![key]);
            Assert.Equal((string?)member!["name"] != leader.Name, member["lag"] is not null);
        }
        Assert.Equal(("2031-09-24T12:00:00+00:00", leader.Name),
            ((string?)cluster["scheduled_switchover"]!["at"], (string?)cluster["scheduled_switchover"]!["from"]));
        var history = (JsonArray)(await leader.GetAsync("/history")).Json!;
        Assert.Equal((1, "no recovery target specified"), ((int)history[0]![0]!, (string?)history[0]![2]));
        Assert.True(DateTimeOffset.TryParse((string?)history[0]![3], out _));
        Assert.Equal((200, "scheduled switchover deleted"), await PostAsync(HttpMethod.Delete, leader, "/switchover", null));
    }

    /// <summary>What the page tells of restart, reload and reinitialize.</summary>
    private static async Task OperateAsync(TestCluster cluster, TestNode leader, TestNode replica)
    {
        Assert.Equal((503, "restart conditions are not satisfied"),
            await PostAsync(HttpMethod.Post, replica, "/restart", new JsonObject { ["restart_pending"] = true, ["role"] = "primary" }));
        Assert.Equal((200, "restarted successfully"),
            await PostAsync(HttpMethod.Post, replica, "/restart", new JsonObject { ["role"] = "replica", ["timeout"] = 60 }));
        await cluster.WholeAsync();
        Assert.Equal(202, (await PostAsync(HttpMethod.Post, replica, "/restart", new JsonObject { ["schedule"] = "2031-09-24T12:00:00+00:00" })).Status);
        Assert.Equal((200, "scheduled restart deleted"), await PostAsync(HttpMethod.Delete, replica, "/restart", null));
        Assert.Equal((202, "reload scheduled"), await PostAsync(HttpMethod.Post, replica, "/reload", null));
        Assert.Equal((503, "I am the leader, can not reinitialize"), await PostAsync(HttpMethod.Post, leader, "/reinitialize", null));
        Assert.Equal(200, (await PostAsync(HttpMethod.Post, replica, "/reinitialize", new JsonObject { ["force"] = true })).Status);
    }

    private static async Task<(int Status, string Body)> PostAsync(HttpMethod method, TestNode node, string path, JsonNode? body)
    {
        ApiAnswer answer = await Rest.SendAsync(method, node.ApiUrl + path, body, Wait.Seconds);
        return (answer.Status, answer.Body);
    }

    private static async Task ChangeAsync(TestNode node, HttpMethod method, string body, string expected)
    {
        ApiAnswer answer = await Rest.SendAsync(method, node.ApiUrl + "/config", JsonNode.Parse(body), Wait.Seconds);
        Assert.True(answer.Status == 200, answer.ToString());
        Assert.True(JsonNode.DeepEquals(JsonNode.Parse(expected), answer.Json), answer.Body);
        await SameAsync(node, expected);
    }

    private static async Task SameAsync(TestNode node, string expected)
    {
        ApiAnswer answer = await node.GetAsync("/config");
        Assert.True(JsonNode.DeepEquals(JsonNode.Parse(expected), answer.Json), answer.Body);
    }
}
