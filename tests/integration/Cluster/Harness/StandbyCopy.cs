namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>
/// A <c>pg_basebackup</c> copy of a standby that runs on another port, without an agent. The copy has the standby's
/// configuration, so it connects to the primary under the standby's name.
/// </summary>
internal sealed class StandbyCopy(TestCluster cluster) : IAsyncDisposable
{
    private readonly int port = Ports.Free();

    private string DataDirectory => Path.Combine(cluster.Root, $"copy{port}");

    public async Task CreateAsync(TestNode standby, bool usesSlot)
    {
        string source = $"host=127.0.0.1 port={standby.PostgresPort} "
            + $"user={TestCluster.ReplicationUser} password=replicator-of-test";
        await PostgresByHand.ToolAsync(cluster, "pg_basebackup", "-d", source, "-D", DataDirectory, "-c", "fast", "-N");
        await File.AppendAllLinesAsync(Path.Combine(DataDirectory, "postgresql.auto.conf"),
            [$"port = {port}", "wal_retrieve_retry_interval = 200", usesSlot ? "" : "primary_slot_name = ''"]);
    }

    public Task StartAsync() =>
        PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", DataDirectory, "-l", DataDirectory + ".log", "-w", "start");

    public async Task StopAsync()
    {
        if (ProcessControl.WorkingIn(DataDirectory).Count == 0) return;
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", DataDirectory, "-m", "immediate", "-w", "stop");
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            await StopAsync();
        }
        finally
        {
            ProcessControl.KillAllIn(DataDirectory);
        }
    }
}
