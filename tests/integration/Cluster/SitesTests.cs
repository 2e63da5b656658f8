using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// Two sites and a witness in a third (<c>docs/topologies.md</c>): the other node of the site takes over, and when the site is lost, the other site
/// does, with everything that was acknowledged.
/// </summary>
public sealed class SitesTests
{
    private static readonly string[] East = ["node1", "node2"];

    [Fact]
    public async Task Two_sites_with_two_data_nodes_each_and_a_witness_survive_a_node_and_then_a_site()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 4, Witness = true });
        foreach (TestNode node in cluster.DataNodes) cluster.Document["nodes"]![node.Name]!["site"] = SiteOf(node);
        JsonNode dynamic = cluster.Document["bootstrap"]!["dcs"]!;
        dynamic["synchronous_mode"] = "quorum";
        dynamic["synchronous_node_count"] = 2;
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode first = await LoseNodeAsync(cluster);

            await using Writer writer = await Writer.StartAsync(cluster);
            await writer.MoreAsync(50);
            foreach (TestNode node in cluster.DataNodes.Where(node => SiteOf(node) == SiteOf(first))) node.Crash();
            await Wait.UntilAsync("the other site to lead",
                async () => await cluster.WhereAsync(static node => node.IsPrimaryAsync()) is [var one] && SiteOf(one) != SiteOf(first));
            await writer.MoreAsync(20);
            foreach (TestNode node in cluster.DataNodes) node.Start();
            await cluster.VerifyAsync(writer);
        });
    }

    /// <summary>
    /// The primary is lost, its neighbour of the same site leads, and it comes back. An election waits a second for answers: when the log says that a busy
    /// machine did not leave the neighbour that, it is tried once more.
    /// </summary>
    private static async Task<TestNode> LoseNodeAsync(TestCluster cluster)
    {
        for (int attempt = 0; attempt < 5; attempt++)
        {
            await SynchronousAsync(cluster);
            TestNode first = await cluster.PrimaryAsync(), neighbour = cluster.DataNodes.Single(node => node != first && SiteOf(node) == SiteOf(first));
            await Wait.UntilAsync("all to have the same", async () => await first.TrySqlAsync(
                "SELECT count(*) FROM pg_stat_replication WHERE flush_lsn >= pg_current_wal_flush_lsn()") is 3L);
            long events = await first.LastEventAsync();
            first.Crash();
            TestNode next = await Wait.ForAsync("another primary",
                async () => (await cluster.WhereAsync(static node => node.IsPrimaryAsync())) is [var one] && one != first ? one : null);
            JsonArray told = (await next.GetAsync($"/events?since={events}&limit=1000")).Json!["events"]!.AsArray();
            first.Start();
            await cluster.WholeAsync();
            await SynchronousAsync(cluster);
            if (next == neighbour) return first;
            Assert.Contains(told, record => (string?)record!["event"]!["type"] == "leader_elected"
                && record["event"]!["unanswered"]!.AsArray().Any(node => (string?)node == neighbour.Name));
        }
        throw new TimeoutException("no neighbour answered in time");
    }

    private static string SiteOf(TestNode node) => East.Contains(node.Name) ? "east" : "west";

    /// <summary>Waits until commits wait for two of three standbys, and the log knows it.</summary>
    private static Task SynchronousAsync(TestCluster cluster) => Wait.UntilAsync("commits to wait for two of three standbys", async () =>
        (await cluster.StateAsync())["sync_set"] is { } set && (int?)set["quorum"] == 1
        && await (await cluster.PrimaryAsync()).TrySqlAsync("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'") is 3L);
}
