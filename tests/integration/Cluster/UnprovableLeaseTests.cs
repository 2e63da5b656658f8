using System.Diagnostics;
using Npgsql;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// A primary whose lease nothing proves any more, on a node that cannot ask the group: PostgreSQL started by the init system after a reboot, and an agent
/// whose lease file, or whose log, is lost. Its agent fences it as soon as it is found.
/// </summary>
public sealed class UnprovableLeaseTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_former_primary_that_an_init_system_started_is_fenced_without_a_quorum_and_joins_again() => TestCluster.RunAsync(new(), async cluster =>
    {
        TestNode first = await cluster.PrimaryAsync();
        await first.SqlAsync("CREATE TABLE seen (id serial)");
        await cluster.CaughtUpAsync();
        first.Crash();
        // What is on tmpfs does not outlive a boot.
        new GuardFiles(first.DataDirectory).Remove();
        TestNode second = await Wait.ForAsync("another primary",
            async () => (await cluster.WhereAsync(node => node.IsPrimaryAsync())) is [var one] && one != first ? one : null);

        foreach (TestNode node in cluster.Nodes) node.SignalAgent(ProcessControl.SigStop);
        await StartByItselfAsync(cluster, first);
        // It is what it was, and takes writes: nobody is there who knows better.
        await first.SqlAsync("INSERT INTO seen DEFAULT VALUES");
        first.Start();
        await FencedAsync(first);

        foreach (TestNode node in cluster.Nodes) node.SignalAgent(ProcessControl.SigCont);
        await cluster.WholeAsync();
        Assert.Equal(0L, await (await cluster.PrimaryAsync()).SqlAsync("SELECT count(*) FROM seen"));
        Assert.NotSame(first, second);
    });

    [Fact]
    public Task A_primary_whose_lease_file_is_lost_is_fenced_by_its_next_agent_without_a_quorum() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        await primary.SqlAsync("CREATE TABLE seen (id serial)");
        foreach (TestNode node in cluster.Nodes.Where(node => node != primary)) node.SignalAgent(ProcessControl.SigStop);
        // Stopped before they are killed: neither may act on the end of the other, nor of the file.
        primary.SignalAgent(ProcessControl.SigStop);
        if (primary.GuardId() is { } guard) ProcessControl.Signal(guard, ProcessControl.SigStop);
        File.Delete(new GuardFiles(primary.DataDirectory).Lease);
        primary.KillAgent();
        primary.KillGuard();
        await primary.SqlAsync("INSERT INTO seen DEFAULT VALUES");
        primary.Start();
        await FencedAsync(primary);

        foreach (TestNode node in cluster.Nodes) node.SignalAgent(ProcessControl.SigCont);
        await cluster.WholeAsync();
    });

    [Fact]
    public Task A_former_primary_that_lost_its_Raft_directory_too_is_fenced_before_it_has_a_group() => TestCluster.RunAsync(new(), async cluster =>
    {
        TestNode first = await cluster.PrimaryAsync();
        await first.SqlAsync("CREATE TABLE seen (id serial)");
        await cluster.CaughtUpAsync();
        first.Crash();
        new GuardFiles(first.DataDirectory).Remove();
        Directory.Delete(first.RaftDirectory, recursive: true);
        await Wait.UntilAsync("another primary", async () => (await cluster.WhereAsync(node => node.IsPrimaryAsync())) is [var one] && one != first);

        // It waits for the others without end.
        foreach (TestNode node in cluster.Nodes) node.SignalAgent(ProcessControl.SigStop);
        await StartByItselfAsync(cluster, first);
        first.Start();
        await FencedAsync(first);
        foreach (TestNode node in cluster.Nodes) node.SignalAgent(ProcessControl.SigCont);
        Assert.NotEqual(0, await first.AgentExitAsync());

        // They answer, and refuse it.
        await StartByItselfAsync(cluster, first);
        first.Start();
        Assert.NotEqual(0, await first.AgentExitAsync());
        Assert.Empty(first.PostgresProcesses);
        Assert.NotSame(first, await cluster.PrimaryAsync());
    });

    /// <summary>Fenced at once, and nothing is started again while the node knows nothing of the group.</summary>
    private async Task FencedAsync(TestNode node)
    {
        var watch = Stopwatch.StartNew();
        await Wait.UntilAsync($"PostgreSQL of {node.Name} to be gone", () => node.PostgresProcesses.Count == 0, 60);
        output.WriteLine($"{node.Name} was fenced {watch.ElapsedMilliseconds} ms after its agent was started");
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => node.SqlAsync("INSERT INTO seen DEFAULT VALUES"));
        Assert.NotEqual(200, (await node.GetAsync("/primary")).Status);
    }

    private static async Task StartByItselfAsync(TestCluster cluster, TestNode node)
    {
        // After a reboot the number in its lock files is nobody's; here a process that was killed may still wait to be reaped.
        File.Delete(Path.Combine(node.DataDirectory, "postmaster.pid"));
        File.Delete(Path.Combine(cluster.Root, $".s.PGSQL.{node.PostgresPort}.lock"));
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", node.DataDirectory, "-l", Path.Combine(node.Directory, "by-init.log"), "-w", "start");
    }
}
