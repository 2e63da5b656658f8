using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The agent is process 1 of a PID namespace, as in a pod.</summary>
public sealed class ContainerPauseTests
{
    [Fact]
    public async Task Container_that_ends_in_pause_shuts_PostgreSQL_down_cleanly()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 1 });
        TestNode node = cluster.Nodes[0];
        node.Prefix = ["unshare", "--user", "--map-current-user", "--pid", "--mount-proc", "--kill-child"];
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            Assert.Equal(0, (await cluster.CommandAsync("pause", "--wait")).ExitCode);
            await EndContainerAsync(node);
            Assert.Matches("Database cluster state: +shut down\n",
                await Shell.MustAsync(Path.Combine(Product.PostgresBinaries, "pg_controldata"), node.DataDirectory));

            node.Start();
            await Wait.UntilAsync("the new agent to hold the lease", () => node.PassesAsync("/leader"));
            await Wait.UntilAsync("the note to name the pause", async () =>
                (await node.GetAsync("/patroni")).Json?["raft"]?["note"]?.ToString().Contains("patroni-raft resume", StringComparison.Ordinal) == true);
            Assert.Empty(node.PostgresProcesses);
            Assert.Equal(0, (await cluster.CommandAsync("restart", TestCluster.Scope, node.Name, "--force")).ExitCode);
            await cluster.PrimaryAsync();
            await EndContainerAsync(node);
        });
    }

    private static async Task EndContainerAsync(TestNode node)
    {
        int first = ProcessControl.Where(id => File.ReadLines($"/proc/{id}/status").Contains($"PPid:\t{node.AgentId}")).Single();
        // The kernel kills the guard when the container ends.
        foreach (int guard in node.Guards) CrashWatch.Expect(guard, ProcessControl.SigKill);
        ProcessControl.Signal(first, ProcessControl.SigTerm);
        Assert.Equal(0, await node.AgentExitAsync());
    }
}
