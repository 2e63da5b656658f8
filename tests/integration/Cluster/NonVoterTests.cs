using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Members with <c>raft.voter: false</c>.</summary>
public sealed class NonVoterTests
{
    [Fact]
    public Task Non_voters_follow_a_failover_and_never_count_for_the_quorum() =>
        TestCluster.RunAsync(new() { DataNodes = 2, Witness = true }, async cluster =>
    {
        TestNode witness = cluster["witness1"];
        TestNode[] readers = [Add(cluster, "reader1", "auto"), Add(cluster, "reader2", "ask")];
        await Wait.UntilAsync("the operator to add reader2", async () =>
            (await cluster.CommandAsync("raft", "add", readers[1].RaftAddress, "--force")).ExitCode == 0);
        await cluster.WholeAsync();
        await VotersAsync(cluster, "node1", "node2", "witness1");
        Assert.Contains("\"Voter\": \"no\"", (await cluster.CommandAsync("list", "-f", "json")).Output, StringComparison.Ordinal);
        Assert.Matches(@"patroni_raft_voter\{.*\} 0", (await readers[0].GetAsync("/metrics")).Body);

        // The agent that hangs is the Raft leader too, so the non-voters' connections to it stay open and silent.
        TestNode former = await cluster.PrimaryAsync(), primary = cluster.DataNodes.Except([former, .. readers]).Single();
        await TransferAsync(cluster, former);
        former.SignalAgent(ProcessControl.SigStop);
        await Wait.UntilAsync("the other voter to be promoted", primary.IsPrimaryAsync);
        await primary.SqlAsync("CREATE TABLE after_failover ()");
        foreach (TestNode reader in readers)
            await Wait.UntilAsync($"{reader.Name} to follow", async () => await reader.TrySqlAsync("SELECT count(*) FROM after_failover") is 0L);
        former.Crash();

        // Three of five nodes run, but only one of three voters.
        witness.KillAgent();
        await Wait.UntilAsync("the primary to give up", async () => !await primary.IsPrimaryAsync());
        foreach (TestNode reader in readers)
        {
            await Wait.UntilAsync($"{reader.Name} to report the lost quorum", async () =>
                (await reader.GetAsync("/patroni")).Json is { } status && (bool?)status["cluster_unlocked"] == true && status["raft"]!["leader"] is null);
        }

        // Two of five nodes run, and both are voters.
        foreach (TestNode reader in readers) reader.Crash();
        witness.Start();
        await Wait.UntilAsync("a commit", async () => (await cluster.PatchConfigAsync(new JsonObject { ["max_timelines_history"] = 7 })).Status == 200);
        await Wait.UntilAsync("the non-voters to be absent", async () =>
            (await primary.GetAsync("/cluster")).Json?["members"]?.AsArray().Count(static member => (string?)member!["state"] == "absent") == 3);

        readers[0].Start();
        await Wait.UntilAsync("the removal", async () => (await cluster.CommandAsync("raft", "remove", readers[0].Name, "--force")).ExitCode == 0);
        await Wait.UntilAsync("reader1 to notice", async () => (bool?)(await readers[0].GetAsync("/patroni")).Json?["raft"]?["removed"] == true);
        Assert.Null((await cluster.StateAsync())["peers"]![readers[0].Name]);
    });

    [Fact]
    public Task Vote_changes_by_reload_and_by_restart_but_never_at_the_cost_of_the_quorum() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        TestNode[] replicas = [.. cluster.Nodes.Where(node => node != primary)];
        (TestNode changing, TestNode other) = (replicas[0], replicas[1]);
        string[] all = ["node1", "node2", "node3"];

        Reload(cluster, primary, voter: false);
        await PendingAsync(primary, true);
        Reload(cluster, primary, voter: true);
        await PendingAsync(primary, false);

        await TransferAsync(cluster, changing);
        other.KillAgent();
        Reload(cluster, changing, voter: false);
        await PendingAsync(changing, true);
        await VotersAsync(cluster, all);
        other.Start();
        await VotersAsync(cluster, [.. all.Except([changing.Name])]);
        await PendingAsync(changing, false);
        await Wait.UntilAsync("the tags of a non-voter", async () =>
            (await changing.GetAsync("/patroni")).Json?["tags"] is { } tags && (bool?)tags["nofailover"] == true && (bool?)tags["nosync"] == true);

        Reload(cluster, changing, voter: true);
        await VotersAsync(cluster, all);

        foreach (bool voter in new[] { false, true })
        {
            other.KillAgent();
            Configure(cluster, other, voter);
            other.Start();
            await VotersAsync(cluster, voter ? all : [.. all.Except([other.Name])]);
        }

        // The two former non-voters are a quorum.
        primary.KillAgent();
        await Wait.UntilAsync("a commit", async () => (await cluster.PatchConfigAsync(new JsonObject { ["max_timelines_history"] = 7 })).Status == 200);
    });

    [Fact]
    public Task Synchronous_standby_is_replaced_before_it_loses_its_vote() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await cluster.ConfigureAsync("""{"synchronous_mode": true}""");
        TestNode primary = await cluster.PrimaryAsync();
        TestNode standby = await Wait.ForAsync("a synchronous standby", async () =>
            (await cluster.WhereAsync(static node => node.PassesAsync("/sync"))).FirstOrDefault());

        Reload(cluster, standby, voter: false);
        await VotersAsync(cluster, [.. cluster.Nodes.Where(node => node != standby).Select(static node => node.Name)]);

        Assert.False(await standby.PassesAsync("/sync"));
        Printed refused = await cluster.CommandAsync("switchover", "--candidate", standby.Name, "--force");
        Assert.Contains("raft.voter", refused.ToString(), StringComparison.Ordinal);
        Assert.True(await primary.IsPrimaryAsync());
    });

    private static TestNode Add(TestCluster cluster, string name, string joinPolicy)
    {
        TestNode node = cluster.AddNode(name, [.. cluster.Nodes.Take(3).Select(static voter => voter.ApiUrl)], joinPolicy: joinPolicy);
        Configure(cluster, node, voter: false);
        node.Start();
        return node;
    }

    private static Task TransferAsync(TestCluster cluster, TestNode node) => Wait.UntilAsync($"{node.Name} to be the Raft leader", async () =>
        (await cluster.CommandAsync("raft", "transfer", node.Name, "--force")).ExitCode == 0);

    private static void Configure(TestCluster cluster, TestNode node, bool voter)
    {
        cluster.Document["nodes"]![node.Name]!["raft"]!["voter"] = voter;
        // Another agent may be reading the file.
        File.WriteAllText(cluster.File + ".new", cluster.Document.ToJsonString());
        File.Move(cluster.File + ".new", cluster.File, overwrite: true);
    }

    private static void Reload(TestCluster cluster, TestNode node, bool voter)
    {
        Configure(cluster, node, voter);
        node.SignalAgent(ProcessControl.SigHup);
    }

    private static Task PendingAsync(TestNode node, bool isPending) => Wait.UntilAsync($"vote.pending on {node.Name} to be {isPending}", async () =>
        (await node.GetAsync("/patroni")).Json?["raft"] is { } raft
        && isPending == (raft["problems"] as JsonArray ?? []).Any(static problem => (string?)problem!["code"] == "vote.pending"));

    /// <summary>Waits until the cluster state and the Raft layer of every running node agree on the voters.</summary>
    private static Task VotersAsync(TestCluster cluster, params string[] names) => Wait.UntilAsync($"the voters {string.Join(' ', names)}", async () =>
    {
        foreach (TestNode node in cluster.Nodes.Where(static node => node.AgentRuns))
        {
            if ((await node.GetAsync("/patroni")).Json?["raft"] is not { } raft || (await node.GetAsync("/state")).Json?["peers"] is not JsonObject peers
                || raft["leader"] is null || (int?)raft["peers"] != names.Length || ((bool?)raft["voter"] ?? true) != names.Contains(node.Name)
                || !peers.Where(static peer => peer.Value!["voter"] is null).Select(static peer => peer.Key).SequenceEqual(names)) return false;
        }
        return true;
    });
}
