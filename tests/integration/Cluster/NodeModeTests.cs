using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A planned day: one member in maintenance, the primary fenced under load, and everything that was done in the history with its author.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class NodeModeTests(SharedCluster shared)
{
    private static async Task<string> RunAsync(TestCluster cluster, params string[] arguments)
    {
        Printed result = await cluster.CommandAsync(arguments);
        Assert.True(result.ExitCode == 0, $"{string.Join(' ', arguments)}: exit code {result.ExitCode}\n{result.Output}{result.Error}");
        return result.Output;
    }

    [Fact]
    public Task Nobody_relies_on_a_member_in_maintenance_and_a_fenced_primary_loses_nothing_and_stays_stopped() => shared.RunAsync(async cluster =>
    {
        TestNode first = await cluster.PrimaryAsync();
        TestNode[] replicas = [.. cluster.DataNodes.Where(node => node != first)];
        (TestNode served, TestNode next) = (replicas[0], replicas[1]);
        await using Writer writer = await Writer.StartAsync(cluster);

        Printed refused = await cluster.CommandAsync("maintenance", "on", first.Name);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("patroni-raft switchover", refused.Error);
        Assert.StartsWith($"{served.Name} is in maintenance until ",
            await RunAsync(cluster, "maintenance", "on", served.Name, "--for", "2h", "--reason", "neue Platte für später"));
        await Wait.UntilAsync("load balancers to leave it",
            async () => ((await served.GetAsync("/replica")).Status, (await served.GetAsync("/health")).Status) == (503, 200));
        await Wait.UntilAsync("the list to say why",
            async () => (await RunAsync(cluster, "list")).Contains("neue Platte für später", StringComparison.Ordinal));

        // The only replica that anybody relies on takes over, and the one in maintenance does not.
        await RunAsync(cluster, "fence", first.Name, "--force", "--reason", "strange noises");
        Assert.Empty(first.PostgresProcesses);
        Assert.Same(next, await cluster.PrimaryAsync());
        await writer.MoreAsync(20);

        // Nor does another life of its agent start it.
        first.KillAgent();
        first.Start();
        await Wait.UntilAsync("the new agent to know why it does not start PostgreSQL",
            async () => (string?)(await first.GetAsync("/patroni")).Json?["raft"]?["rule"] == "operator.fenced");
        Assert.Empty(first.PostgresProcesses);
        Assert.Contains("patroni-raft unfence", (await Rest.SendAsync(HttpMethod.Post, first.ApiUrl + "/restart", null, Wait.Seconds)).Body);

        await RunAsync(cluster, "unfence", first.Name);
        await RunAsync(cluster, "maintenance", "off", served.Name);
        await cluster.VerifyAsync(writer);

        string audit = await RunAsync(cluster, "events", "--audit");
        Assert.Contains($"{first.Name} was manually fenced", audit);
        Assert.Matches($@"requested by \S+@\S+ from 127\.0\.0\.1: strange noises", audit);
        Assert.Contains("POST /restart", audit);
        Assert.DoesNotContain("became a candidate", audit);
    });

    [Fact]
    public Task A_configuration_of_the_past_is_brought_back_by_its_number() => shared.RunAsync(async cluster =>
    {
        await RunAsync(cluster, "edit-config", "-p", "work_mem=5MB", "--force", "--reason", "reports");
        JsonNode[] versions = [];
        await Wait.UntilAsync("every node to know the change", async () =>
        {
            foreach (TestNode node in cluster.DataNodes)
            {
                versions = [.. ((JsonArray)(await node.GetAsync("/config/history")).Json!["versions"]!)!];
                if ((string?)versions.LastOrDefault()?["by"]?["reason"] != "reports") return false;
            }
            return true;
        });
        string history = await RunAsync(cluster, "edit-config", "--history");
        Assert.Contains("postgresql.parameters.work_mem: 5MB (new)", history);
        string reverted = await RunAsync(cluster, "edit-config", "--revert", versions[^2]["version"]!.ToString(), "--force");
        Assert.Contains("-    work_mem: 5MB", reverted);
        foreach (TestNode node in cluster.DataNodes)
            await Wait.UntilAsync($"{node.Name} to know that it is gone",
                async () => (await node.GetAsync("/config")).Json!["postgresql"]?["parameters"]?["work_mem"] is null);
        await Wait.UntilAsync("the history to tell of it",
            async () => (await RunAsync(cluster, "edit-config", "--history")).Contains($"back to version {versions[^2]["version"]}", StringComparison.Ordinal));
    });
}
