using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// Nodes with <c>raft.join</c> and the group's password come in without an operator, one after the other; what must not come in is told why.
/// Witnesses, because PostgreSQL has no part in it.
/// </summary>
public sealed class JoiningTests
{
    private static readonly ClusterOptions OneWitness = new() { DataNodes = 0, Witness = true };

    [Fact]
    public async Task Nodes_join_by_themselves_and_an_empty_directory_does_not_slip_in()
    {
        await using var cluster = new TestCluster(OneWitness);
        cluster.Nodes[0].Start();
        await VotersAsync(cluster, 1);
        // Both at once: one waits its turn.
        TestNode second = Add(cluster, "witness2"), third = Add(cluster, "witness3");
        second.Start();
        third.Start();
        await VotersAsync(cluster, 3);
        // Whoever adds one by hand after that has what was asked for.
        Printed again = await cluster.CommandAsync("raft", "add", second.RaftAddress, "--force");
        Assert.True(again.ExitCode == 0, again.Error + again.Output);

        third.KillAgent();
        Directory.Delete(third.RaftDirectory, recursive: true);
        await RefusedAsync(cluster, $"raft remove {third.Name}", cluster.File, third.Name);
        await RemoveAsync(cluster, third);
        third.Start();
        await VotersAsync(cluster, 3);

        // One that was removed stays out, also after a restart.
        await RemoveAsync(cluster, third);
        third.KillAgent();
        third.Start();
        await Wait.UntilAsync("the removed witness to answer", async () => (await third.GetAsync("/liveness")).Status != 0);
        await VotersAsync(cluster, 2);
    }

    [Fact]
    public async Task A_node_of_another_secret_or_with_a_taken_name_is_refused()
    {
        await using var cluster = new TestCluster(OneWitness);
        TestNode first = cluster.Nodes[0];
        first.Start();
        await VotersAsync(cluster, 1);
        TestNode stranger = Add(cluster, "witness2");
        var document = (JsonObject)cluster.Document.DeepClone();
        document["raft"]!["password"] = "another-password-and-long-enough";
        await RefusedAsync(cluster, "raft.password", await WriteAsync(cluster, document), stranger.Name);

        document = (JsonObject)cluster.Document.DeepClone();
        document["nodes"] = new JsonObject { [first.Name] = document["nodes"]![stranger.Name]!.DeepClone() };
        await RefusedAsync(cluster, first.RaftAddress, await WriteAsync(cluster, document), first.Name);
        await VotersAsync(cluster, 1);
    }

    [Fact]
    public Task Node_with_the_data_of_another_cluster_does_not_become_a_voter() =>
        TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 1 }, async cluster =>
    {
        TestNode stranger = cluster.AddNode("stranger", [cluster.Nodes[0].ApiUrl], joinPolicy: null);
        await PostgresByHand.ToolAsync(cluster, "initdb", "-D", stranger.DataDirectory, "-N");
        stranger.Start();
        Assert.NotEqual(0, await stranger.AgentExitAsync());
        Assert.Contains("system ID mismatch", await File.ReadAllTextAsync(stranger.Log), StringComparison.Ordinal);
        await VotersAsync(cluster, 1);
    });

    private static TestNode Add(TestCluster cluster, string name) => cluster.AddNode(name, [cluster.Nodes[0].ApiUrl], witness: true, joinPolicy: null);

    private static async Task RemoveAsync(TestCluster cluster, TestNode node)
    {
        // A leader cannot remove itself, and on a busy machine anybody may have been elected.
        await Wait.UntilAsync($"another Raft leader than {node.Name}", async () => await cluster.RaftLeaderAsync() != node
            || ((await cluster.CommandAsync("raft", "transfer", cluster.Nodes[0].Name, "--force")).ExitCode == 0 && await cluster.RaftLeaderAsync() != node));
        Printed removed = await cluster.CommandAsync("raft", "remove", node.Name, "--force");
        Assert.True(removed.ExitCode == 0, removed.Error + removed.Output);
        await VotersAsync(cluster, 2);
    }

    private static async Task<string> WriteAsync(TestCluster cluster, JsonObject document)
    {
        string file = Path.Combine(cluster.Root, "other.json");
        await File.WriteAllTextAsync(file, document.ToJsonString());
        return file;
    }

    private static async Task RefusedAsync(TestCluster cluster, string sentence, string file, string name)
    {
        Printed refused = await Product.RunAsync(cluster.Root, ["witness", file, "--name", name]);
        Assert.NotEqual(0, refused.ExitCode);
        Assert.Contains(sentence, refused.Error, StringComparison.Ordinal);
    }

    private static Task VotersAsync(TestCluster cluster, int count) => Wait.UntilAsync($"{count} registered voters", async () =>
        (await Rest.SendAsync(HttpMethod.Get, cluster.Nodes[0].ApiUrl + "/raft/members", key: TestCluster.NodeKey)).Json?["members"] is JsonArray members
        && members.Count == count && members.All(member => (string?)member!["name"] != ""));
}
