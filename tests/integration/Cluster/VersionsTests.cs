using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// The life of a cluster on the major versions that the other tests do not run with: what the product asks of PostgreSQL and its programs differs between them
/// (docs/contributing/postgres.md). PG_BIN_DIR runs everything else with one of them.
/// </summary>
public sealed class VersionsTests
{
    internal static readonly Series<int> Versions = new("version", [13, 14, 16, 17, 18, 19]);

    [Theory]
    [Series(nameof(Versions))]
    [Majors(13, 17, 18, 19)]
    [Majors(14, 16)]
    public async Task A_cluster_with_a_tablespace_is_formed_reconfigured_switched_rewound_and_cloned(int major)
    {
        // The lease outlives the hiccups of a loaded machine: only the switchover and the crash may move the primary.
        await using var cluster = new TestCluster(new()
        {
            Ttl = 10, RetryTimeout = 3, PostgresBinaries = await OtherPostgres.BinariesAsync(major),
        });
        await PrepareTablespaceAsync(cluster);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            foreach (TestNode node in cluster.Nodes) Assert.Equal(major, (int)(await node.GetAsync("/patroni")).Json!["server_version"]! / 10000);
            Assert.Equal(major >= 19 ? "128" : "64", await (await cluster.PrimaryAsync()).SqlAsync("SHOW max_locks_per_transaction"));
            await cluster.MakeSynchronousAsync();
            await using Writer writer = await Writer.StartAsync(cluster);
            await RaiseConnectionsAsync(cluster);
            await SwitchAsync(cluster);

            TestNode old = await cluster.PrimaryAsync();
            long events = await old.LastEventAsync();
            old.Crash();
            await Wait.UntilAsync("another primary", async () => await cluster.PrimaryAsync() != old);
            await DivergeAsync(cluster, old);
            old.Start();
            await cluster.WholeAsync();
            await OriginAsync(old, events, DataOrigin.Rewound);

            TestNode leader = await cluster.PrimaryAsync(), replica = cluster.DataNodes.First(node => node != old && node != leader);
            // It was cloned before, too: only another life of its data tells of this time.
            string former = (await cluster.StateAsync())["members"]![replica.Name]!["raft"]!["report"]!["incarnation"]!.ToString();
            await PostAsync(replica, "/reinitialize", []);
            await OriginAsync(replica, events, DataOrigin.Cloned, former);
            await writer.MoreAsync(20);
            await cluster.VerifyAsync(writer);
            foreach (TestNode node in cluster.Nodes)
            {
                Assert.Equal(1000L, await node.SqlAsync("SELECT count(*) FROM filled"));
                await Wait.UntilAsync($"{node.Name} to keep WAL for the two others only", async () =>
                    (string?)await node.TrySqlAsync("SELECT count(*) || ' ' || count(restart_lsn) FROM pg_replication_slots") == "2 2");
                Assert.Equal(Space(node), await node.SqlAsync("SELECT pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname = 'space'"));
            }
        });
    }

    [Theory]
    [Series(nameof(Versions))]
    [Majors(13, 17, 18, 19)]
    [Majors(14, 16)]
    public async Task A_running_primary_is_adopted_without_a_restart(int major)
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1, PostgresBinaries = await OtherPostgres.BinariesAsync(major) });
        TestNode node = cluster["node1"];
        await PostgresByHand.RunAsync(cluster, node);
        // Stored for md5 before version 14, which opens no line that asks for SCRAM.
        await node.SqlAsync($"ALTER ROLE postgres PASSWORD '{TestCluster.SuperuserPassword}'");
        await cluster.RunAsync(async () =>
        {
            int postmaster = node.PostmasterId();
            PostgresByHand.Start(cluster, node, await PostgresByHand.GenerateAsync(cluster, node),
                "postgresql.pg_hba=[host all all 127.0.0.1/32 scram-sha-256, host replication replicator 127.0.0.1/32 scram-sha-256]");
            await cluster.WholeAsync();
            Assert.Equal(postmaster, node.PostmasterId());
            await Wait.UntilAsync("the rules of the configuration", async () =>
                (long)(await node.SqlAsync("SELECT count(*) FROM pg_hba_file_rules WHERE auth_method = 'scram-sha-256' AND error IS NULL"))! == 2);
            await Wait.UntilAsync("the agent to ask PostgreSQL by them", async () => (await node.GetAsync("/patroni")).Json?["xlog"] is not null);
            Assert.Equal(0L, await node.SqlAsync("SELECT count(*) FROM pg_authid WHERE rolpassword LIKE 'md5%'"));
        });
    }

    /// <summary>Where a node has the tablespace.</summary>
    internal static string Space(TestNode node) => Path.Combine(node.Directory, "space");

    /// <summary>All nodes are on one machine: each has the tablespace at a place of its own, which the first one chooses when it initializes.</summary>
    internal static async Task PrepareTablespaceAsync(TestCluster cluster)
    {
        string script = Path.Combine(cluster.Root, "tablespace.sh");
        await File.WriteAllTextAsync(script, $"""
            #!/bin/sh
            space=$(dirname "$('{cluster.PostgresBinaries}/psql' -XAtc 'SHOW data_directory' "$1")")/space
            mkdir "$space"
            '{cluster.PostgresBinaries}/psql' -X -v ON_ERROR_STOP=1 -c "CREATE TABLESPACE space LOCATION '$space'" \
              -c "CREATE TABLE filled TABLESPACE space AS SELECT n, repeat('x', 500) AS text FROM generate_series(1, 1000) n" "$1"
            """);
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        cluster.Document["bootstrap"]!["post_init"] = script;
        foreach (TestNode node in cluster.Nodes)
        {
            cluster.Document["nodes"]![node.Name]!["postgresql"]!["basebackup"] = new JsonArray([.. cluster.Nodes.Where(other => other != node)
                .Select(other => new JsonObject { ["tablespace-mapping"] = $"{Space(other)}={Space(node)}" })]);
        }
        cluster.WriteFile();
    }

    /// <summary>The primary first, which is the wrong order: standbys stop over it (before version 14) or stop replaying, and are brought back.</summary>
    private static async Task RaiseConnectionsAsync(TestCluster cluster)
    {
        JsonNode patch = JsonNode.Parse("""{"postgresql": {"parameters": {"max_connections": 80}}}""")!;
        Assert.Equal(200, (await cluster.PatchConfigAsync(patch)).Status);
        await Wait.UntilAsync("the pending restart of all", async () => (await PendingAsync(true)).Length == cluster.Nodes.Count);
        await PostAsync(await cluster.PrimaryAsync(), "/restart", []);
        await Wait.UntilAsync("no pending restart", async () => (await PendingAsync(false)).Length == cluster.Nodes.Count);
        await cluster.WholeAsync();
        foreach (TestNode node in cluster.Nodes) Assert.Equal("80", await node.SqlAsync("SHOW max_connections"));

        Task<TestNode[]> PendingAsync(bool wanted) =>
            cluster.WhereAsync(async node => (await node.GetAsync("/patroni")).Json is { } status && (status["pending_restart"] is not null) == wanted);
    }

    private static async Task SwitchAsync(TestCluster cluster)
    {
        (_, TestNode target) = await cluster.SwitchOverAsync();
        await cluster.WholeAsync();
        Assert.Same(target, await cluster.PrimaryAsync());
    }

    /// <summary>Writes what nobody else has, past the end that the new primary knows. No standby will ever acknowledge it.</summary>
    private static Task DivergeAsync(TestCluster cluster, TestNode former)
    {
        string server = $"'{cluster.PostgresBinaries}/postgres' --single -c synchronous_standby_names= -D '{former.DataDirectory}' postgres";
        return PostgresByHand.ToolAsync(cluster, "/bin/sh", "-c", $"echo 'CREATE TABLE lost AS SELECT 1' | {server}");
    }

    /// <summary>Waits until a node has data that came about in this way, and not those that it had formerly.</summary>
    private static Task OriginAsync(TestNode node, long since, DataOrigin origin, string former = "") => node.EventTimeAsync(since, "member_changed",
        change => (string?)change["node"] == node.Name && (string?)change["origin"] == origin.ToString()
            && (string?)change["incarnation"] is var life && life != Incarnation.None.ToString() && life != former);

    private static async Task PostAsync(TestNode node, string path, JsonObject body)
    {
        ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + path, body, Wait.Seconds);
        Assert.True(answer.Status == 200, answer.ToString());
    }
}
