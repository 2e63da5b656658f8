using System.Diagnostics;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Disks and name servers that become slow for all nodes, and stay slow.</summary>
public sealed class SlowInfrastructureTests
{
    [Fact]
    public async Task Primary_keeps_its_lease_through_a_Raft_election_on_slow_disks()
    {
        await using TestCluster cluster = new(ClusterOptions.Calm with { Ttl = 60 });
        SlowCalls slow = await SlowCalls.InstallAsync(cluster);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync();
            string epoch = await cluster.EpochAsync();

            slow.DelayFsyncs(550);
            var watch = Stopwatch.StartNew();
            await CommitAsync(cluster, 1);
            Assert.True(watch.ElapsedMilliseconds >= 550, "the delay does not apply to the Raft log");
            (await cluster.RaftLeaderAsync()).KillAgent();
            await CommitAsync(cluster, 2);

            Assert.Equal(epoch, await cluster.EpochAsync());
            await primary.SqlAsync("CREATE TABLE written ()");
        });
    }

    [Fact]
    public async Task Failover_and_rewind_finish_while_every_name_lookup_outlasts_the_login_timeout()
    {
        await using TestCluster cluster = new(new() { Ttl = 10, RetryTimeout = 3 });
        foreach (TestNode node in cluster.Nodes)
        {
            JsonNode section = cluster.Document["nodes"]![node.Name]!;
            section["raft"]!["self_addr"] = $"localhost:{node.RaftPort}";
            section["raft"]!["bind_addr"] = node.RaftAddress;
            section["postgresql"]!["connect_address"] = $"localhost:{node.PostgresPort}";
        }
        cluster.WriteFile();
        SlowCalls slow = await SlowCalls.InstallAsync(cluster);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode former = await cluster.PrimaryAsync();

            slow.DelayLookups(2500);
            former.Crash();
            await cluster.OtherPrimaryAsync(former);
            await (await cluster.PrimaryAsync()).SqlAsync("CREATE TABLE written ()");
            former.Start();

            await cluster.WholeAsync();
        });
    }

    private static Task CommitAsync(TestCluster cluster, int number) => Wait.UntilAsync($"change {number} to commit", async () =>
        (await cluster.PatchConfigAsync(new JsonObject { ["maximum_lag_on_failover"] = 100_000_000 + number })).Status == 200);
}
