using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A new cluster in the directories of a cluster that was killed and deleted.</summary>
public sealed class ReusedDirectoryTests
{
    [Fact]
    public Task Surviving_guard_lets_the_new_cluster_start_its_primary() => TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 1 }, async cluster =>
    {
        TestNode node = await cluster.PrimaryAsync();
        // An epoch is an index of the Raft log. The next leader gets a higher epoch than the first leader of any new cluster.
        for (int i = 0; i < 50; i++)
            Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["maximum_lag_on_failover"] = 100_000_000 + i })).Status);
        node.SignalAgent(ProcessControl.SigTerm);
        await node.AgentExitAsync();
        await cluster.FormAsync();

        node.KillAgent();
        node.KillPostgres();
        Assert.NotEmpty(node.Guards);
        Directory.Delete(node.Directory, recursive: true);
        await cluster.FormAsync();
        // A refused start would have been followed by an election and a promotion.
        Assert.Equal(1, (int?)(await node.GetAsync("/patroni")).Json?["timeline"]);
    });
}
