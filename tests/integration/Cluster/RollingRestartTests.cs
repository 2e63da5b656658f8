using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Rolling restarts with real PostgreSQL, under write load.</summary>
public sealed class RollingRestartTests
{
    [Fact]
    public Task Limits_are_raised_by_a_switchover_and_lowered_on_the_primary_first() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await cluster.MakeSynchronousAsync();
        await AvailableAsync(cluster);
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode former = await cluster.PrimaryAsync();

        await SetAsync(cluster, """{"max_connections": 70}""");
        string[] restarted = await RollAsync(cluster);
        Assert.Equal((3, former.Name), (restarted.Length, restarted[^1]));
        TestNode primary = await cluster.PrimaryAsync();
        Assert.NotSame(former, primary);

        await SetAsync(cluster, """{"max_connections": 60, "max_prepared_transactions": 3}""");
        restarted = await RollAsync(cluster);
        Assert.Equal((5, primary.Name), (restarted.Length, restarted[2]));
        Assert.Same(primary, await cluster.PrimaryAsync());

        foreach (TestNode node in cluster.DataNodes)
            Assert.Equal("60 3", await node.SqlAsync("SELECT current_setting('max_connections') || ' ' || current_setting('max_prepared_transactions')"));
        Assert.Empty(await RollAsync(cluster));
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Rollout_can_be_checked_and_cancelled_stops_at_a_failure_and_survives_agents() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await AvailableAsync(cluster);
        int[] before = Postmasters(cluster);
        await MustAsync(cluster, "restart", TestCluster.Scope, "--rolling", "--check");
        Assert.Empty(await OperationsAsync(cluster));

        await StartAsync(cluster, """{"drain": 600}""");
        TestNode drained = cluster[(string)(await StepAsync(cluster, "drain"))["member"]!];
        await Wait.UntilAsync("the replica to leave the load balancer", async () => !await drained.PassesAsync("/replica"));
        Assert.Equal(409, (await PostAsync(cluster, "{}")).Status);
        Assert.Matches("""(?m)^patroni_raft_operation\{.*step="drain".*\} 1""", (await drained.GetAsync("/metrics")).Body);
        Assert.Contains("rolling-restart", (await MustAsync(cluster, "list")).Output);
        await MustAsync(cluster, "operation", "cancel");
        await Wait.UntilAsync("the replica to return to the load balancer", () => drained.PassesAsync("/replica"));
        Assert.Equal(before, Postmasters(cluster));

        // No such package is installed, so the first replica comes back with its old version.
        string major = (await drained.SqlAsync("SELECT (current_setting('server_version_num')::int / 10000)::text"))!.ToString()!;
        Printed failed = await cluster.CommandAsync("restart", TestCluster.Scope, "--rolling", "--pg-version", $"{major}.99", "--drain", "0", "--force");
        Assert.Equal((1, "failed"), (failed.ExitCode, (string?)(await OperationsAsync(cluster))[^1]!["status"]));
        Assert.Single(Postmasters(cluster).Except(before));

        before = Postmasters(cluster);
        await StartAsync(cluster, """{"drain": 2}""");
        drained = cluster[(string)(await StepAsync(cluster, "drain"))["member"]!];
        int known = (await OperationsAsync(cluster)).Count;
        foreach (TestNode node in new[] { await cluster.RaftLeaderAsync(), drained })
        {
            node.KillAgent();
            node.Start();
        }
        await Wait.UntilAsync("every agent to know the operation", async () => (await cluster.WhereAsync(async node =>
            (await node.GetAsync("/operations")).Json?["operations"] is JsonArray listed && listed.Count == known)).Length == 3);
        await MustAsync(cluster, "operation", "wait");
        Assert.Empty(Postmasters(cluster).Intersect(before));
    });

    [Theory]
    [InlineData("rolling-restart", """{"drain": 0}""")]
    [InlineData("demote-cluster", """{"host": "127.0.0.1", "port": 1}""")]
    public Task Cancelled_operation_does_not_stop_the_primary_after_its_checkpoint(string kind, string parameters) => TestCluster.RunAsync(ClusterOptions.Calm,
        async cluster =>
        {
            await AvailableAsync(cluster);
            TestNode primary = await cluster.PrimaryAsync();
            int postmaster = primary.PostmasterId();
            int checkpointer = await primary.SqlAsync<int>("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'");
            Task CheckpointsAsync(int count) => Wait.UntilAsync($"{count} running checkpoints", async () =>
                await primary.SqlAsync<long>("SELECT count(*) FROM pg_stat_activity WHERE query = 'CHECKPOINT' AND state = 'active'") == count);
            ProcessControl.Signal(checkpointer, ProcessControl.SigStop);
            Assert.Equal(202, (await PostAsync(cluster, parameters, kind)).Status);
            await CheckpointsAsync(1);

            Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Delete, primary.ApiUrl + "/operations")).Status);
            ProcessControl.Signal(checkpointer, ProcessControl.SigCont);

            await CheckpointsAsync(0);
            // The reload shows that the agent has acted again after the checkpoint.
            await SetAsync(cluster, """{"work_mem": "7MB"}""");
            await Wait.UntilAsync("the reload", async () => await primary.SqlAsync<string>("SHOW work_mem") == "7MB");
            Assert.Equal(postmaster, primary.PostmasterId());
        });

    private static int[] Postmasters(TestCluster cluster) => [.. cluster.DataNodes.Select(static node => node.PostmasterId())];

    private static Task AvailableAsync(TestCluster cluster) => Wait.UntilAsync("operations to be available on every node", async () =>
        (await cluster.WhereAsync(static async node => (bool?)(await node.GetAsync("/operations")).Json?["available"] == true
            && (await node.GetAsync("/cluster")).Json!["members"]!.AsArray().Count(static one => (string?)one!["state"] == "streaming") == 2)).Length == 3);

    /// <summary>Does not wait for the members to report the change, because the rollout must do that itself.</summary>
    private static async Task SetAsync(TestCluster cluster, string parameters) =>
        Assert.Equal(200, (await cluster.PatchConfigAsync(JsonNode.Parse($$$"""{"postgresql": {"parameters": {{{parameters}}}}}""")!)).Status);

    /// <summary>Applies the pending parameters, and returns the members in the order of their restarts.</summary>
    private static async Task<string[]> RollAsync(TestCluster cluster)
    {
        TestNode node = cluster.Nodes[0];
        long since = await node.LastEventAsync();
        await MustAsync(cluster, "restart", TestCluster.Scope, "--rolling", "--pending", "--drain", "0", "--force");
        await node.EventTimeAsync(since, "operation_ended");
        return [.. (await node.GetAsync($"/events?since={since}&limit=1000")).Json!["events"]!.AsArray().Select(static record => record!["event"]!)
            .Where(static one => (string?)one["type"] == "operation_advanced" && (string?)one["step"] is "restart" or "switchover")
            .Select(static one => (string)one["node"]!)];
    }

    private static async Task<Printed> MustAsync(TestCluster cluster, params string[] arguments)
    {
        Printed printed = await cluster.CommandAsync(arguments);
        Assert.True(printed.ExitCode == 0, printed.ToString());
        return printed;
    }

    private static Task<ApiAnswer> PostAsync(TestCluster cluster, string parameters, string kind = "rolling-restart") =>
        Rest.SendAsync(HttpMethod.Post, cluster.Nodes[0].ApiUrl + "/operations", new JsonObject { ["kind"] = kind, ["parameters"] = JsonNode.Parse(parameters) });

    private static async Task StartAsync(TestCluster cluster, string parameters) => Assert.Equal(202, (await PostAsync(cluster, parameters)).Status);

    private static async Task<JsonArray> OperationsAsync(TestCluster cluster) => (await cluster.Nodes[0].GetAsync("/operations")).Json!["operations"]!.AsArray();

    private static Task<JsonNode> StepAsync(TestCluster cluster, string step) => Wait.ForAsync($"the step {step}", async () =>
        (await OperationsAsync(cluster)).LastOrDefault(one => (string?)one!["status"] == "running" && (string?)one["step"] == step));
}
