using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cli;

/// <summary><c>remove</c> on a terminal: three confirmations, refused while somebody leads, and the nodes begin anew from their data.</summary>
public sealed class RemoveTests
{
    private const string Scope = "badday";

    [Fact]
    public Task A_cluster_is_removed_after_its_leader_was_stopped_in_pause() => TestCluster.RunAsync(new ClusterOptions(), async cluster =>
    {
        // A directory tells of its promotions, and must not be cloned anew for one that the log knew of.
        Printed moved = await cluster.CommandAsync("switchover", "--candidate", (await cluster.ReplicaAsync()).Name, "--force");
        Assert.True(moved.ExitCode == 0, moved.Output + moved.Error);
        await cluster.WholeAsync();
        TestNode primary = await cluster.PrimaryAsync();
        string life = primary.Life;
        await using (PseudoTerminal healthy = Start(cluster))
        {
            await ConfirmAsync(healthy);
            await healthy.AnswerAsync("This cluster currently is healthy. Please specify the leader name to continue: ", primary.Name);
            await healthy.ExpectAsync($"status code=409, ({primary.Name} is still the leader.");
            Assert.Equal(1, await healthy.EndAsync());
        }

        Printed paused = await cluster.CommandAsync("pause", "--wait");
        Assert.True(paused.ExitCode == 0, paused.Output + paused.Error);
        ProcessControl.Signal(primary.PostmasterId(), ProcessControl.SigInt);
        await Wait.UntilAsync("its agent knows that PostgreSQL stopped", async () => (string?)(await primary.GetAsync("/patroni")).Json?["state"] == "stopped");
        primary.SignalAgent(ProcessControl.SigTerm);
        Assert.Equal(0, await primary.AgentExitAsync());
        // By all: whoever is asked must not tell of a healthy cluster.
        await Wait.UntilAsync("the end of the lease", async () => (await cluster.WhereAsync(async node =>
            !node.AgentRuns || await node.GetAsync("/state") is { Status: 200, Json: { } state } && state["leader"] is null)).Length == cluster.Nodes.Count);
        await using (PseudoTerminal vacant = Start(cluster))
        {
            await ConfirmAsync(vacant);
            Assert.Equal(0, await vacant.EndAsync());
        }

        await Wait.UntilAsync("the history to be forgotten", async () => ((JsonArray)(await cluster.StateAsync())["history"]!).Count == 0);
        primary.Start();
        await cluster.WholeAsync();
        Assert.Equal(life, primary.Life);
    });

    private static PseudoTerminal Start(TestCluster cluster) => PseudoTerminal.Start(cluster.Root,
        new Dictionary<string, string> { ["DCS_URL"] = string.Join(',', cluster.Nodes.Select(node => node.ApiUrl)) }, "remove", Scope);

    private static async Task ConfirmAsync(PseudoTerminal terminal)
    {
        await terminal.AnswerAsync("Please confirm the cluster name to remove: ", Scope);
        await terminal.AnswerAsync($"You are about to remove all information in DCS for {Scope}, please type: \"Yes I am aware\": ", "Yes I am aware");
    }
}
