using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Nodes that come and go, and a witness as the third voter.</summary>
public sealed class MembershipTests
{
    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public Task A_fourth_node_joins_becomes_a_replica_and_is_removed_again(string transport) =>
        TestCluster.RunAsync(ClusterOptions.Calm with { Transport = transport }, async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        string[] first = [.. cluster.Nodes.Select(node => node.ApiUrl)];
        TestNode fourth = cluster.AddNode("node4", first);
        fourth.Start();
        await Wait.UntilAsync("the new node's Raft port", async () => (await fourth.GetAsync("/liveness")).Status != 0);
        Printed added = await cluster.CommandAsync("raft", "add", fourth.RaftAddress, "--force");
        Assert.True(added.ExitCode == 0, added.Error + added.Output);
        await cluster.WholeAsync();
        await VotersAsync(cluster, 4);

        // A leader cannot remove itself, and on a busy machine anybody may have been elected.
        await Wait.UntilAsync($"another Raft leader than {fourth.Name}", async () => await cluster.RaftLeaderAsync() != fourth
            || ((await cluster.CommandAsync("raft", "transfer", cluster.Nodes[0].Name, "--force")).ExitCode == 0 && await cluster.RaftLeaderAsync() != fourth));
        Printed removed = await cluster.CommandAsync("raft", "remove", fourth.Name, "--force");
        Assert.True(removed.ExitCode == 0, removed.Error + removed.Output);
        await Wait.UntilAsync("readers to be sent away from the removed node within a ttl", async () =>
            (await fourth.GetAsync("/replica")).Status == 503 && (bool?)(await fourth.GetAsync("/patroni")).Json?["raft"]?["removed"] == true,
            (int)ClusterOptions.Calm.Ttl);
        fourth.KillAgent();
        await fourth.QuitPostgresAsync();
        cluster.DropNode(fourth);
        await VotersAsync(cluster, first.Length);
        foreach (TestNode node in cluster.DataNodes)
        {
            await Wait.UntilAsync($"{node.Name} to keep no WAL for who is gone", async () =>
                await node.TrySqlAsync("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'node4'") is 0L);
        }
        await writer.MoreAsync(20);
        Assert.Empty(writer.Failures);
        await cluster.VerifyAsync(writer);
    });

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public Task Two_data_nodes_and_a_witness_survive_the_loss_of_the_primary(string transport) =>
        TestCluster.RunAsync(new() { DataNodes = 2, Witness = true, Transport = transport }, async cluster =>
    {
        // Asynchronous: rows acknowledged right before the crash may be lost, so none is written then.
        TestNode old = await cluster.PrimaryAsync();
        await old.SqlAsync("CREATE TABLE before_the_loss AS SELECT 1 AS id");
        await cluster.CaughtUpAsync();
        old.Crash();
        await Wait.UntilAsync("another primary", async () => await cluster.PrimaryAsync() != old);
        TestNode next = await cluster.PrimaryAsync();
        Assert.False(next.IsWitness);
        Assert.Equal(1, await next.SqlAsync("SELECT id FROM before_the_loss"));

        await using Writer writer = await Writer.StartAsync(cluster);
        await writer.MoreAsync(20);
        old.Start();
        await cluster.VerifyAsync(writer);
    });

    /// <summary>Waits until the first node knows so many voters: it may hear of a change later than who made it.</summary>
    private static Task VotersAsync(TestCluster cluster, int count) => Wait.UntilAsync($"{count} voters", async () =>
        (await Rest.SendAsync(HttpMethod.Get, cluster.Nodes[0].ApiUrl + "/raft/members", key: TestCluster.NodeKey)).Json?["members"] is JsonArray members
        && members.Count == count);
}
