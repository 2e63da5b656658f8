using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The harness notices a crash that the cluster survives.</summary>
public sealed class CrashWatchTests
{
    [Fact]
    public Task Death_by_a_foreign_signal_fails_the_test() => TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 1 }, async cluster =>
    {
        TestNode node = cluster.Nodes[0];
        CrashWatch.Check(cluster.Root);
        if (CrashWatch.SeesGuards) await CrashAsync(node.Guards[0]);
        await CrashAsync(node.AgentId);

        async Task CrashAsync(int process)
        {
            await Product.RunProgramAsync(cluster.Root, "sh", ["-c", $"kill -KILL {process}"]);
            await Wait.UntilAsync("the end of the process", () => !Directory.Exists($"/proc/{process}"));
            if (process == node.AgentId) await node.AgentExitAsync();
            Assert.Contains($"process {process} ", Assert.Throws<InvalidOperationException>(() => CrashWatch.Check(cluster.Root)).Message);
        }
    });
}
