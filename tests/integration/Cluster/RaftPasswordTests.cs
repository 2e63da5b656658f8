using System.Text.Json.Nodes;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.IntegrationTests.Ui;
using Patroni.Raft.StateMachine.Conditions;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

public sealed class RaftPasswordTests
{
    [Fact]
    public Task Sample_password_is_refused_for_a_new_group_and_reported_for_an_existing_one() =>
        TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 1, Witness = true }, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        int postmaster = primary.PostmasterId();

        // All agents are stopped, so that they start with the sample password.
        Assert.Equal(0, (await RunAsync("pause", "--wait")).ExitCode);
        foreach (TestNode node in cluster.Nodes)
        {
            node.SignalAgent(ProcessControl.SigTerm);
            await node.AgentExitAsync();
        }
        cluster.Document["raft"]!["password"] = "the-password-of-step-2";
        cluster.WriteFile();

        Printed refused = await RunAsync("run", cluster.File, "--name", primary.Name, "--set", $"raft.data_dir={cluster.Root}/new");
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("raft.password", refused.Error, StringComparison.Ordinal);

        foreach (TestNode node in cluster.Nodes) node.Start();
        await Wait.UntilAsync("list to warn", async () =>
            await RunAsync("list") is { ExitCode: 0 } list && list.Error.Contains(SecurityCodes.WeakRaftPassword, StringComparison.Ordinal));
        await Wait.UntilAsync("the pause to end", async () => (await cluster.PatchConfigAsync(new JsonObject { ["pause"] = null })).Status == 200);
        await cluster.WholeAsync();
        Assert.Equal(postmaster, primary.PostmasterId());
        Assert.Contains(SecurityCodes.WeakRaftPassword, await File.ReadAllTextAsync(primary.Log), StringComparison.Ordinal);

        await using Browser browser = await Browser.StartAsync();
        await browser.OpenAsync(primary.ApiUrl + "/ui/");
        await browser.UntilAsync("the console to warn",
            $"document.querySelector('#notices')?.textContent.includes('{SecurityCodes.WeakRaftPassword}')");

        Task<Printed> RunAsync(params string[] arguments) => Product.RunAsync(cluster.Root, ["-c", cluster.File, .. arguments]);
    });
}
