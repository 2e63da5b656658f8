using System.Diagnostics;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A stop or a start of the primary that PostgreSQL alone would never finish.</summary>
public sealed class PrimaryOutageTests
{
    [Fact]
    public Task Neither_a_WAL_receiver_nor_crash_recovery_keeps_clients_waiting() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await cluster.ConfigureAsync("""
            {"synchronous_mode": "quorum", "primary_stall_timeout": 600, "postgresql": {"parameters": {"wal_sender_timeout": 0}}}
            """);
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode primary = await cluster.PrimaryAsync();

        await RestartBesideReceiverAsync(cluster, primary, isSuspended: false);
        await RestartBesideReceiverAsync(cluster, primary, isSuspended: true);
        await FailOverFromCrashRecoveryAsync(cluster, primary);

        await writer.MoreAsync(20);
        await cluster.VerifyAsync(writer);
    });

    /// <summary>With a slot, pg_receivewal confirms only whole segments. A suspended receiver also fills its socket.</summary>
    private static async Task RestartBesideReceiverAsync(TestCluster cluster, TestNode primary, bool isSuspended)
    {
        string slot = isSuspended ? "suspended" : "segments", directory = Directory.CreateDirectory(Path.Combine(cluster.Root, slot)).FullName;
        string password = (string)cluster.Document["postgresql"]!["authentication"]!["replication"]!["password"]!;
        await primary.SqlAsync($"SELECT slot_name::text FROM pg_create_physical_replication_slot('{slot}', true)");
        using Process receiver = Product.StartProgramLogged(directory, directory + ".log",
        [
            $"{cluster.PostgresBinaries}/pg_receivewal", "--no-loop", "--status-interval=1", "--slot", slot, "-D", directory,
            "-d", $"host=127.0.0.1 port={primary.PostgresPort} user={TestCluster.ReplicationUser} password={password} application_name={slot}",
        ]);
        try
        {
            await Wait.UntilAsync("the receiver", async () => await primary.SqlAsync(
                $"SELECT flush_lsn IS NOT NULL FROM pg_stat_replication WHERE application_name = '{slot}'") is true);
            if (isSuspended)
            {
                ProcessControl.Signal(receiver.Id, ProcessControl.SigStop);
                await primary.SqlAsync("SELECT pg_logical_emit_message(true, 'load', repeat('x', 40 << 20))::text");
            }
            await primary.SqlAsync($"CREATE UNLOGGED TABLE {slot} AS SELECT 1 AS id");

            Printed restart = await cluster.CommandAsync("restart", TestCluster.Scope, primary.Name, "--force");

            Assert.True(restart.ExitCode == 0, restart.ToString());
            await cluster.WholeAsync();
            // Crash recovery would have emptied the table.
            Assert.Equal(1, await primary.SqlAsync($"TABLE {slot}"));
        }
        finally
        {
            receiver.Kill();
        }
    }

    /// <summary>Crash recovery reads the file of the replication origins, and a named pipe in its place holds it for good.</summary>
    private static async Task FailOverFromCrashRecoveryAsync(TestCluster cluster, TestNode primary)
    {
        await cluster.ConfigureAsync("""{"primary_recovery_timeout": 3}""");
        await Wait.UntilAsync("two quorum standbys",
            async () => (await cluster.WhereAsync(static node => node.PassesAsync("/quorum"))).Length == 2);
        string pipe = Path.Combine(primary.DataDirectory, "pg_logical", "replorigin_checkpoint");
        primary.SignalAgent(ProcessControl.SigStop);
        primary.KillPostgres();
        File.Delete(pipe);
        Assert.Equal(0, ProcessControl.MakePipe(pipe));
        primary.SignalAgent(ProcessControl.SigCont);

        await cluster.OtherPrimaryAsync(primary);

        Assert.Contains("primary_recovery_timeout", (await cluster.CommandAsync("explain")).Output);
        primary.Crash();
        File.Delete(pipe);
        primary.Start();
    }
}
