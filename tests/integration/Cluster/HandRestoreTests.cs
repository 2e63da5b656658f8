using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The primary is restored in place and promoted without the agent. The operator chooses which data the cluster keeps.</summary>
public sealed class HandRestoreTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    [Fact]
    public Task A_restore_with_stopped_agents_leads_only_with_consent() => shared.RunAsync(async cluster =>
    {
        (TestNode primary, string backup) = await BackUpAndMakeMistakeAsync(cluster);
        foreach (TestNode node in cluster.Nodes) node.SignalAgent(ProcessControl.SigKill);
        foreach (TestNode node in cluster.Nodes) node.Crash();
        await RestoreAsync(cluster, primary, backup);

        cluster.StartAll();

        TestNode replica = cluster.DataNodes.First(node => node != primary);
        await cluster.LeaderlessAsync("[data.restored]", $"{replica.Name} is a candidate", $"failover --candidate {replica.Name}\n",
            $"failover --candidate {primary.Name} --accept-data-loss");
        Assert.Equal(0L, await replica.SqlAsync("SELECT count(*) FROM orders"));
        await cluster.CommandAsync("failover", "--candidate", primary.Name, "--accept-data-loss", "--force");
        Assert.Same(primary, await cluster.PrimaryAsync());
        await AssertRowsAsync(cluster, 100);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task After_a_restore_in_a_pause_resume_waits_for_the_choice(bool keepsRestore) => shared.RunAsync(async cluster =>
    {
        (TestNode primary, string backup) = await BackUpAndMakeMistakeAsync(cluster);
        TestNode chosen = keepsRestore ? primary : await cluster.ReplicaAsync();
        int kept = primary.KeptDirectories().Length;
        await cluster.PauseAsync(true);
        foreach (TestNode node in cluster.DataNodes) ProcessControl.Signal(node.PostmasterId(), ProcessControl.SigInt);
        await Wait.UntilAsync("the servers to stop", () => cluster.DataNodes.All(static node => node.PostgresProcesses.Count == 0));
        await RestoreAsync(cluster, primary, backup);
        await cluster.LeaderlessAsync("[data.restored]", $"failover --candidate {chosen.Name}");
        foreach (string file in AgentFiles(primary)) File.Delete(file);
        long index = await LastReportAsync(cluster, primary);

        Printed resume = await cluster.CommandAsync("resume");

        Assert.Equal(1, resume.ExitCode);
        Assert.Contains("status code=409", resume.Output, StringComparison.Ordinal);
        // The next periodic report comes later than a heartbeat or a disk probe would.
        for (int reports = 0; reports < 2; reports++)
        {
            await Wait.UntilAsync("another report", async () => await LastReportAsync(cluster, primary) > index);
            index = await LastReportAsync(cluster, primary);
        }
        Assert.Empty(AgentFiles(primary));
        await cluster.CommandAsync(["failover", "--candidate", chosen.Name, "--force", .. keepsRestore ? ["--accept-data-loss"] : Array.Empty<string>()]);
        Assert.Same(chosen, await cluster.PrimaryAsync());
        await cluster.PauseAsync(false);
        await AssertRowsAsync(cluster, keepsRestore ? 100 : 0);
        Assert.Equal(kept + (keepsRestore ? 0 : 1), primary.KeptDirectories().Length);
    });

    [Fact]
    public Task A_restored_primary_that_runs_in_a_pause_is_not_followed_without_consent() => shared.RunAsync(async cluster =>
    {
        (TestNode primary, string backup) = await BackUpAndMakeMistakeAsync(cluster);
        await cluster.PauseAsync(true);
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", primary.DataDirectory, "-w", "stop");
        await RestoreAsync(cluster, primary, backup, stops: false);
        await Wait.UntilAsync("the restore to be found", async () =>
            (await primary.GetAsync("/explain")).Body.Contains("keep the restored data", StringComparison.Ordinal));
        Assert.False(await primary.IsPrimaryAsync());
        Assert.Equal(0L, await cluster.DataNodes.First(node => node != primary).SqlAsync("SELECT count(*) FROM orders"));

        Printed kept = await cluster.CommandAsync("failover", "--candidate", primary.Name, "--accept-data-loss", "--force");

        Assert.Contains("keep the restored data", kept.Output, StringComparison.Ordinal);
        await Wait.UntilAsync("the end of the failover", primary.IsPrimaryAsync);
        Assert.Equal(0, (await cluster.CommandAsync("resume")).ExitCode);
        await AssertRowsAsync(cluster, 100);
    });

    private static async Task<(TestNode Primary, string Backup)> BackUpAndMakeMistakeAsync(TestCluster cluster)
    {
        await cluster.SetTtlAsync(15);
        TestNode primary = await cluster.PrimaryAsync();
        string backup = Path.Combine(cluster.Root, "backup");
        await primary.SqlAsync("DROP TABLE IF EXISTS orders; CREATE TABLE orders AS SELECT generate_series(1, 100)");
        await PostgresByHand.ToolAsync(cluster, "pg_basebackup", "-D", backup, "-c", "fast", "--no-sync", "-d",
            $"host=127.0.0.1 port={primary.PostgresPort} user={TestCluster.ReplicationUser} password=replicator-of-test");
        await primary.SqlAsync("SELECT pg_switch_wal()");
        await primary.SqlAsync("DELETE FROM orders");
        await cluster.PositionsReportedAsync();
        return (primary, backup);
    }

    /// <summary>Leaves the recovery target in postgresql.auto.conf, as pgBackRest does.</summary>
    private static async Task RestoreAsync(TestCluster cluster, TestNode node, string backup, bool stops = true)
    {
        await File.AppendAllTextAsync(Path.Combine(backup, "postgresql.auto.conf"),
            "restore_command = 'false'\nrecovery_target = 'immediate'\nrecovery_target_action = 'promote'\n");
        await File.WriteAllTextAsync(Path.Combine(backup, "recovery.signal"), "");
        await TestCluster.RemoveAsync(node.DataDirectory);
        Directory.Move(backup, node.DataDirectory);
        // A killed postmaster that nobody has reaped yet still counts as the owner of this file.
        File.Delete(Path.Combine(cluster.Root, $".s.PGSQL.{node.PostgresPort}.lock"));
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", node.DataDirectory, "-w", "start");
        await Wait.UntilAsync("the promotion", async () => await node.TrySqlAsync("SELECT pg_is_in_recovery()") is false);
        if (stops) await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", node.DataDirectory, "-w", "stop");
    }

    private static string[] AgentFiles(TestNode node) => Directory.GetFiles(node.DataDirectory, "*patroni.raft*", SearchOption.AllDirectories)
        .Where(static path => !path.EndsWith(".conf", StringComparison.Ordinal)).ToArray();

    private static async Task<long> LastReportAsync(TestCluster cluster, TestNode node) =>
        (long)(await cluster.StateAsync())["members"]![node.Name]!["raft"]!["last_touch_index"]!;

    private static async Task AssertRowsAsync(TestCluster cluster, long rows)
    {
        await cluster.WholeAsync();
        await cluster.CaughtUpAsync();
        foreach (TestNode node in cluster.DataNodes) Assert.Equal(rows, await node.SqlAsync("SELECT count(*) FROM orders"));
    }
}
