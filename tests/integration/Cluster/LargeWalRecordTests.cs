using System.Diagnostics;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Standbys that received only a part of a large WAL record cannot replay it, but nothing is wrong with their data.</summary>
public sealed class LargeWalRecordTests
{
    /// <summary>Longer than the 60 seconds after which the agent gives up on a bad record.</summary>
    private static readonly TimeSpan Outage = TimeSpan.FromSeconds(72);

    [Fact]
    public Task Standbys_with_a_partial_record_keep_running_and_can_be_elected() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync();
        TestNode[] standbys = [.. cluster.DataNodes.Where(node => node != old)];
        TestNode restarted = await cluster.StrictStandbyAsync();
        await using Writer writer = await Writer.StartAsync(cluster);
        await writer.StopAsync();
        await cluster.CaughtUpAsync();
        string[] incarnations = [.. standbys.Select(static node => node.Life)];

        await BreakOffLargeRecordAsync(cluster, old, standbys);
        var outage = Stopwatch.StartNew();
        // After a restart PostgreSQL no longer knows that it had received the partial record.
        restarted.Crash();
        restarted.Start();
        await Wait.UntilAsync($"{restarted.Name} to run again", () => restarted.PassesAsync("/health"));
        int[] postmasters = [.. standbys.Select(static node => node.PostmasterId())];
        await Wait.UntilAsync("the end of the outage", () =>
        {
            Assert.Equal(postmasters, standbys.Select(static node => ProcessControl.PostmasterOf(node.DataDirectory) ?? 0));
            return outage.Elapsed > Outage;
        });
        Assert.Equal(incarnations, standbys.Select(static node => node.Life));

        await cluster.SetTtlAsync(15);
        old.Crash();
        await cluster.ConfigureAsync("""{"ttl": 30}""");
        await AllowReplicationAsync(cluster, true);
        await cluster.OtherPrimaryAsync(old);
        old.Start();
        await cluster.VerifyAsync(writer);
        Assert.Empty(cluster.DataNodes.SelectMany(static node => node.KeptDirectories()));
    });

    /// <summary>The suspended WAL receivers get only what fits into their socket buffers, and the primary refuses new replication connections.</summary>
    private static async Task BreakOffLargeRecordAsync(TestCluster cluster, TestNode primary, TestNode[] standbys)
    {
        await AllowReplicationAsync(cluster, false);
        await Wait.UntilAsync("the new pg_hba.conf",
            async () => await primary.TrySqlAsync("SELECT count(*) FROM pg_hba_file_rules WHERE address = '127.0.0.2'") is 1L);
        await primary.SqlAsync("SELECT pg_reload_conf()");
        int[] receivers = await Task.WhenAll(standbys.Select(static node => node.SqlAsync<int>("SELECT pid FROM pg_stat_wal_receiver")));
        foreach (int receiver in receivers) ProcessControl.Signal(receiver, ProcessControl.SigStop);
        string start = await primary.SqlAsync<string>("SELECT pg_current_wal_insert_lsn()::text");
        await primary.SqlAsync("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'large', repeat('x', 40000000))::text");
        await Wait.UntilAsync("a part of the record to be sent",
            async () => await primary.TrySqlAsync($"SELECT count(*) FROM pg_stat_replication WHERE sent_lsn - '{start}' > 300000") is 2L);
        await Wait.UntilAsync("the WAL senders to end",
            async () => await primary.TrySqlAsync("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication") is 0L);
        foreach (int receiver in receivers) ProcessControl.Signal(receiver, ProcessControl.SigCont);
        foreach (TestNode standby in standbys)
        {
            await Wait.UntilAsync($"{standby.Name} to have a part of the record", async () => await standby.TrySqlAsync(
                $"SELECT pg_last_wal_receive_lsn() - '{start}' BETWEEN 100000 AND 39000000 AND NOT EXISTS (TABLE pg_stat_wal_receiver)") is true);
        }
        await cluster.ReportedAsync(await primary.SqlAsync<string>($"SELECT ('{start}'::pg_lsn + 100000)::text"));
    }

    /// <summary>The agent requires a line for replication, so a refusal is a line with an address that no standby has.</summary>
    private static Task AllowReplicationAsync(TestCluster cluster, bool allowed) => cluster.ConfigureAsync($$$"""
        {"postgresql": {"pg_hba": ["local all all trust", "host all all 127.0.0.1/32 scram-sha-256",
            "host replication replicator {{{(allowed ? "127.0.0.1" : "127.0.0.2")}}}/32 scram-sha-256"]}}
        """);
}
