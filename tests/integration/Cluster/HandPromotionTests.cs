using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A replica that was promoted by hand has the highest timeline, but lacks everything that the primary wrote afterwards.</summary>
public sealed class HandPromotionTests
{
    [Fact]
    public Task Replica_promoted_by_hand_is_not_elected_and_keeps_its_files() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await cluster.ConfigureAsync("""{"postgresql": {"use_pg_rewind": false}}""");
        TestNode old = await cluster.PrimaryAsync(), diverged = await cluster.ReplicaAsync();
        TestNode complete = cluster.DataNodes.Single(node => node != old && node != diverged);
        // The diverged replica is the only candidate at first, so the result does not depend on which replica answers sooner.
        await SetNoFailoverAsync(cluster, complete, true);
        await using Writer writer = await Writer.StartAsync(old);
        await cluster.CaughtUpAsync();
        const string Marker = "written-before-the-promotion";
        await File.WriteAllTextAsync(Path.Combine(diverged.DataDirectory, Marker), "");

        await diverged.TrySqlAsync("SELECT pg_promote(wait => false)");
        await Wait.UntilAsync("the promoted replica to be fenced", () =>
            File.Exists(Path.Combine(diverged.DataDirectory, "pg_wal", "00000002.history")) && diverged.PostgresProcesses.Count == 0);
        await writer.MoreAsync(20);
        await writer.StopAsync();
        old.SignalAgent(ProcessControl.SigTerm);
        Assert.Equal(0, await old.AgentExitAsync());
        await cluster.LeaderlessAsync("promoted manually");

        await SetNoFailoverAsync(cluster, complete, false);
        Assert.Same(complete, await cluster.PrimaryAsync());
        old.Start();
        await cluster.VerifyAsync(writer);
        Assert.True(File.Exists(Path.Combine(Assert.Single(diverged.KeptDirectories()), Marker)));
    });

    private static Task SetNoFailoverAsync(TestCluster cluster, TestNode node, bool value)
    {
        cluster.Document["nodes"]![node.Name]!["tags"] = new JsonObject { ["nofailover"] = value };
        cluster.WriteFile();
        node.SignalAgent(ProcessControl.SigHup);
        return Wait.UntilAsync($"nofailover of {node.Name} to be {value}", async () =>
            (await node.GetAsync("/patroni")).Json is { } status && ((bool?)status["tags"]?["nofailover"] ?? false) == value);
    }
}
