using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The choice of the next primary, and the warning that there is none.</summary>
public sealed class TakeoverTests
{
    private static readonly ClusterOptions Options = new() { Ttl = 10, RetryTimeout = 3 };

    [Fact]
    public Task The_standby_that_has_replayed_its_wal_is_elected() => TestCluster.RunAsync(Options, async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync(), slow = await cluster.ReplicaAsync(), ready = cluster.DataNodes.Last(node => node != old);
        await slow.SqlAsync("SELECT pg_wal_replay_pause()");
        await old.SqlAsync("SELECT pg_logical_emit_message(true, 'filler', repeat('x', 9000000))");
        await Wait.UntilAsync("equal WAL", async () =>
            await old.SqlAsync("SELECT count(*) FROM pg_stat_replication WHERE flush_lsn = pg_current_wal_lsn()") is 2L
            && (string?)(await old.GetAsync("/explain")).Json?["successor"] == ready.Name);
        await StopSenderAsync(old, slow);

        old.Crash();

        await cluster.OtherPrimaryAsync(old);
        Assert.Same(ready, await cluster.PrimaryAsync());
    });

    [Fact]
    public Task The_winner_fetches_commits_from_a_non_voter() => TestCluster.RunAsync(Options with { DataNodes = 2, Witness = true }, async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        TestNode reader = cluster.AddNode("reader", [old.ApiUrl], joinPolicy: "auto");
        cluster.Document["nodes"]![reader.Name]!["raft"]!["voter"] = false;
        cluster.WriteFile();
        reader.Start();
        await cluster.WholeAsync();
        await old.SqlAsync("CREATE TABLE rows (id int)");
        await cluster.CaughtUpAsync();
        await StopSenderAsync(old, standby);
        await old.SqlAsync("INSERT INTO rows SELECT generate_series(1, 51)");
        await Wait.UntilAsync("the rows on the non-voter", async () => await reader.SqlAsync("SELECT count(*) FROM rows") is 51L);

        old.Crash();

        await cluster.OtherPrimaryAsync(old);
        Assert.Equal(51L, await standby.SqlAsync("SELECT count(*) FROM rows"));
        await Wait.UntilAsync("the non-voter to follow", () => reader.StreamsAsync("2"));
    });

    [Fact]
    public Task Doctor_fails_if_the_tags_leave_no_candidate() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        foreach ((TestNode node, string tag) in cluster.DataNodes.Where(node => node != primary).Zip(["nofailover", "nosync"]))
        {
            cluster.Document["nodes"]![node.Name]!["tags"] = new JsonObject { [tag] = true };
            cluster.WriteFile();
            await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reload");
        }
        await cluster.ConfigureAsync("""{"synchronous_mode": true}""");
        foreach (TestNode node in cluster.Nodes)
        {
            await Wait.UntilAsync($"the problem on {node.Name}", async () =>
                (string?)(await node.GetAsync("/explain")).Json?["problem"]?["code"] == "availability.no-eligible-member");
        }

        Printed doctor = await cluster.CommandAsync("doctor");

        Assert.Equal(1, doctor.ExitCode);
        Assert.Matches("failover .*nofailover.*nosync", doctor.Output);
        Assert.Matches(@"patroni_raft_no_failover_candidate\S* 1\n", (await primary.GetAsync("/metrics")).Body);
    });

    private static async Task StopSenderAsync(TestNode primary, TestNode standby) => ProcessControl.Signal(
        await primary.SqlAsync<int>($"SELECT pid FROM pg_stat_replication WHERE application_name = '{standby.Name}'"), ProcessControl.SigStop);
}
