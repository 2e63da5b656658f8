using System.Diagnostics;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Maintenance: the agents keep their hands off PostgreSQL.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class PauseTests(SharedCluster shared)
{
    private static async Task<JsonNode?> LeaseAsync(TestCluster cluster) => (await cluster.StateAsync())["lifecycle"]?["lease"];

    [Fact]
    public Task All_agents_are_restarted_in_pause_and_nothing_that_people_stop_is_started() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        await using Writer writer = await Writer.StartAsync(cluster);
        string epoch = await cluster.EpochAsync();
        await cluster.PauseAsync(true);
        Dictionary<TestNode, int> postmasters = cluster.DataNodes.ToDictionary(static node => node, static node => node.PostmasterId());

        foreach (TestNode node in cluster.Nodes) node.SignalAgent(ProcessControl.SigTerm);
        foreach (TestNode node in cluster.Nodes) Assert.Equal(0, await node.AgentExitAsync());
        await writer.MoreAsync(20);
        foreach (TestNode node in cluster.Nodes) node.Start();
        await Wait.UntilAsync("the new agents to know the primary", () => primary.IsPrimaryAsync());
        foreach ((TestNode node, int postmaster) in postmasters) Assert.Equal(postmaster, node.PostmasterId());
        await writer.MoreAsync(20);
        Assert.Empty(writer.Failures);
        await writer.StopAsync();

        // People stop the primary: it stays stopped, and what is stopped needs no lease without end.
        await primary.QuitPostgresAsync();
        await Wait.UntilAsync("a lease that ends", async () => (bool?)(await LeaseAsync(cluster))?["unbounded"] == false);
        Assert.Empty(primary.PostgresProcesses);
        Assert.Equal(503, (await primary.GetAsync("/primary")).Status);
        await Wait.UntilAsync("what people stopped, with whatever signal, to be called stopped",
            async () => (string?)(await primary.GetAsync("/patroni")).Json?["state"] == "stopped");
        await cluster.PauseAsync(false);
        await cluster.WholeAsync();
        Assert.Equal(epoch, await cluster.EpochAsync());
        await primary.VerifyAcknowledgedRowsAsync(writer);
    });

    [Theory]
    [InlineData("resume")]
    [InlineData("restart")]
    [InlineData("pg_ctl")]
    public Task Files_that_an_operator_restores_in_pause_are_left_alone_and_then_used(string startedBy) => shared.RunAsync(async cluster =>
    {
        TestNode node = await cluster.ReplicaAsync();
        string backup = Path.Combine(cluster.Root, $"backup-{startedBy}"), life = node.Life;
        await cluster.PauseAsync(true);
        ProcessControl.Signal(node.PostmasterId(), ProcessControl.SigInt);
        await Wait.UntilAsync("PostgreSQL to stop", () => node.PostgresProcesses.Count == 0);
        // The agent inspects the directory after the stop, and would write an incarnation file into the new directory.
        await Wait.UntilAsync("the agent to report the stop",
            async () => (string?)(await node.GetAsync("/patroni")).Json?["state"] is "stopped" or "crashed");
        await Shell.MustAsync("mv", node.DataDirectory, backup);
        await Shell.MustAsync("mkdir", "-m", "700", node.DataDirectory);

        // Like the receiving rsync: in the data directory, without a terminal, and without the limit that marks the children of an agent.
        // pg_control is restored last, because the agent inspects the directory as soon as that file appears.
        const string Restore = "mv \"$0/global/pg_control\" \"$0.control\" && cp -a \"$0/.\" . && mv \"$0.control\" global/pg_control";
        string[] command = ["prlimit", "--locks=unlimited:", "sh", "-c", $"read -r _ && {Restore} && echo copied && read -r _", backup];
        using Process copy = Process.Start(
            new ProcessStartInfo("setsid", command) { WorkingDirectory = node.DataDirectory, RedirectStandardInput = true, RedirectStandardOutput = true })!;
        // The next agent finds an empty directory with the operator's shell in it.
        node.KillAgent();
        node.Start();
        await Wait.UntilAsync("the agent to wait for data",
            async () => (await node.GetAsync("/patroni")).Body.Contains("the data directory is empty and the cluster is paused", StringComparison.Ordinal));
        Assert.False(copy.HasExited);
        Assert.Empty(Directory.EnumerateFileSystemEntries(node.DataDirectory));
        await copy.StandardInput.WriteLineAsync();
        Assert.Equal("copied", await copy.StandardOutput.ReadLineAsync());

        if (startedBy == "restart")
        {
            ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", new JsonObject(), Wait.Seconds);
            Assert.True(answer.Status == 200, answer.ToString());
        }
        if (startedBy == "pg_ctl") await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", node.DataDirectory, "-w", "start");
        await cluster.PauseAsync(false);
        await cluster.WholeAsync();
        Assert.Equal(life, node.Life);
        Assert.False(copy.HasExited);
        copy.StandardInput.Close();
        await copy.WaitForExitAsync();
    });

    [Fact]
    public Task In_pause_nothing_fails_over_a_named_candidate_takes_over_and_a_dead_holder_is_left_to_people() =>
        TestCluster.RunAsync(new(), async cluster =>
    {
        TestNode first = await cluster.PrimaryAsync();
        TestNode second = await cluster.ReplicaAsync();
        await cluster.PauseAsync(true);
        ApiAnswer refused = await Rest.SendAsync(HttpMethod.Post, first.ApiUrl + "/switchover", new JsonObject { ["leader"] = first.Name });
        Assert.Equal(400, refused.Status);
        ApiAnswer moved = await Rest.SendAsync(HttpMethod.Post, first.ApiUrl + "/switchover",
            new JsonObject { ["leader"] = first.Name, ["candidate"] = second.Name }, Wait.Seconds);
        Assert.Equal((200, $"Successfully switched over to \"{second.Name}\""), (moved.Status, moved.Body));
        await Wait.UntilAsync("the new holder's lease without end", async () =>
            await LeaseAsync(cluster) is { } lease && (string?)lease["holder"] == second.Name && (bool?)lease["unbounded"] == true);

        // Who has nothing of the promotion could not lead after it.
        await cluster.WholeAsync();

        // The host of the holder dies. Nobody can know whether its PostgreSQL does.
        second.Crash();
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["pause"] = null })).Status);
        await Wait.UntilAsync("a node to say that it waits for people", async () =>
            (await cluster.StateAsync()).ToJsonString().Contains($"raft expire {second.Name}", StringComparison.Ordinal));
        Assert.Equal(second.Name, (string?)(await LeaseAsync(cluster))?["holder"]);
        Printed expired = await cluster.CommandAsync("raft", "expire", second.Name, "--force");
        Assert.True(expired.ExitCode == 0, expired.Error + expired.Output);
        await Wait.UntilAsync("another primary", async () => await cluster.PrimaryAsync() is { } now && now != second);
        second.Start();
        await cluster.WholeAsync();
    });
}
