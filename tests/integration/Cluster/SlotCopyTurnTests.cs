using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Replicas that must restart for a new logical slot do so one after the other.</summary>
public sealed class SlotCopyTurnTests
{
    [Fact]
    public async Task Second_replica_waits_for_a_slow_restart_of_the_first()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm);
        string stops = $"{cluster.Root}/stops";
        cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!["wal_level"] = "logical";
        // Only the first stop is slow.
        cluster.Document["postgresql"]!["before_stop"] = $"sh -c 'echo begin >>{stops}; mkdir {stops}.first && sleep 13; echo end >>{stops}'";
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            // Later versions copy the slots without a restart.
            if (await cluster.Nodes[0].SqlAsync<int>("SELECT current_setting('server_version_num')::int") >= 170_000) return;
            await cluster.PatchConfigAsync(JsonNode.Parse("""{"slots": {"feed": {"type": "logical", "database": "postgres", "plugin": "pgoutput"}}}""")!);
            foreach (TestNode node in cluster.Nodes)
            {
                await Wait.UntilAsync($"the slot on {node.Name}",
                    async () => await node.TrySqlAsync("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'feed'") is 1L);
            }
            Assert.Equal(["begin", "end", "begin", "end"], await File.ReadAllLinesAsync(stops));
        });
    }
}
