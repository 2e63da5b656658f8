using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The leader changes while a custom method restores a member from a backup.</summary>
public sealed class LongRestoreTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Restore_outlasts_a_switchover(bool noLeader)
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm);
        string backup = $"{cluster.Root}/backup", runs = $"{cluster.Root}/runs", gate = $"{cluster.Root}/gate";
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync(), restored = await cluster.ReplicaAsync();
            TestNode next = cluster.DataNodes.Single(node => node != primary && node != restored);
            restored.SignalAgent(ProcessControl.SigTerm);
            await restored.AgentExitAsync();
            Directory.Move(restored.DataDirectory, backup);
            JsonNode section = cluster.Document["nodes"]![restored.Name]!["postgresql"]!;
            section["create_replica_methods"] = new JsonArray("restore");
            section["restore"] = new JsonObject
            {
                ["command"] = $"sh -c 'echo >>{runs}; while [ -e {runs} -a ! -e {gate} ]; do sleep 0.1; done; cp -aT {backup} {restored.DataDirectory}'",
                ["no_leader"] = noLeader,
            };
            cluster.WriteFile();
            restored.Start();
            await Wait.UntilAsync("the restore to begin", () => File.Exists(runs));

            Assert.Equal(200, (await primary.AskForSwitchoverAsync(next, Wait.Seconds)).Status);
            await Wait.UntilAsync("the former primary to stream", () => primary.StreamsAsync("2"));
            await File.WriteAllTextAsync(gate, "");
            await cluster.WholeAsync();
            Assert.Single(await File.ReadAllLinesAsync(runs));
        });
    }
}
