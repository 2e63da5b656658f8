using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Cluster;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>Networks that fail only in part.</summary>
public sealed class CutLinkTests
{
    [Fact]
    public Task Writes_continue_when_the_link_to_the_Raft_leaders_site_fails() =>
        ChaosCluster.RunAsync(new() { Nodes = 5, Witness = true, SynchronousMode = "on", Ttl = 15 }, async cluster =>
    {
        ChaosNode primary = await cluster.PrimaryAsync();
        ChaosNode[] east = [primary, await cluster.SyncStandbyAsync()], west = [.. cluster.DataNodes.Except(east)];
        await Wait.UntilAsync("a Raft leader in the west", async () => await cluster.FindRaftLeaderAsync() == west[0]
            || (await cluster.CommandAsync("raft", "transfer", west[0].Name, "--force")).ExitCode == 0);
        (string epoch, DateTime started) = (await primary.EpochAsync(), await primary.StartedAsync());
        foreach (ChaosNode node in east) Cut(cluster, node, west);

        await Wait.UntilAsync("the witness to lead the Raft group, or the primary to be fenced",
            async () => await cluster.FindRaftLeaderAsync() is { IsWitness: true } || await primary.TrySqlAsync("SELECT pg_is_in_recovery()") is true);
        await primary.SqlAsync("CREATE TABLE later AS SELECT 7 AS i");
        string status = (await cluster.CommandAsync("raft", "status")).Output;
        Assert.Equal(4, status.Split('\n').Where(static line => line.StartsWith("Cut link:", StringComparison.Ordinal))
            .Sum(static line => line.Split("cannot reach")[1].Split(',').Length));
        // Both sites take part in the group again.
        Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Patch, west[0].ApiUrl + "/config", new JsonObject { ["max_timelines_history"] = 9 })).Status);
        await Wait.UntilAsync("the change in the east", async () => (int?)(await primary.GetAsync("/config")).Json?["max_timelines_history"] == 9);
        Assert.Equal((epoch, started), (await primary.EpochAsync(), await primary.StartedAsync()));
    });

    [Fact]
    public Task Replica_that_is_cut_off_fails_an_explicit_lag_limit() =>
        ChaosCluster.RunAsync(new() { Witness = true, Synchronous = false, Ttl = 5, LoopWait = 1, RetryTimeout = 1.5 }, async cluster =>
    {
        ChaosNode replica = await cluster.ReplicaAsync();
        Assert.True(await replica.PassesAsync("/replica?lag=16MB"));
        Cut(cluster, replica, cluster.Nodes.Except([replica]));
        await Wait.UntilAsync("the lag limit to fail", async () => (await replica.GetAsync("/replica?lag=16MB")).Status == 503, 40);
        Assert.True(await replica.PassesAsync("/replica"));
        cluster.Network.Heal();
        await Wait.UntilAsync("the lag limit to pass again", () => replica.PassesAsync("/replica?lag=16MB"));
    });

    [Fact]
    public async Task Virtual_IP_leaves_an_interface_without_carrier()
    {
        const string Address = "192.0.2.10";
        await using var cluster = new ChaosCluster(new() { Witness = true, SynchronousMode = "on" });
        void Ip(ChaosNode node, string command) => Shell.Run("nsenter", cluster.Network.Inside(node.Number, ["ip", .. command.Split(' ')]));
        bool Holds(ChaosNode node) => Shell.Can("nsenter", cluster.Network.Inside(node.Number, "sh", "-c", $"ip address show client0 | grep -q {Address}"));
        foreach (ChaosNode node in cluster.Nodes)
        {
            Ip(node, "link add client0 up type veth peer name switch0");
            Ip(node, "link set switch0 up");
        }

        cluster.Document["vip"] = new JsonObject { ["addresses"] = new JsonArray($"{Address}/24"), ["interface"] = "client0" };
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            ChaosNode old = await cluster.PrimaryAsync(), next = await cluster.ReplicaAsync();
            Ip(old, "link set switch0 down");
            await Wait.UntilAsync("the problem", () => old.HasProblemAsync("vip.no-carrier"));
            await Wait.UntilAsync("the address to move", async () => await next.IsPrimaryAsync() && Holds(next));
            Assert.False(Holds(old));
        });
    }

    private static void Cut(ChaosCluster cluster, ChaosNode node, IEnumerable<ChaosNode> others)
    {
        foreach (ChaosNode other in others)
        {
            cluster.Network.Cut(node.Number, other.Number);
            cluster.Network.Cut(other.Number, node.Number);
        }
    }
}
