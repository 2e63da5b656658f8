using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A killed postmaster with <c>synchronous_fast_failover</c>.</summary>
public sealed class CrashFailoverTests
{
    [Fact]
    public Task Synchronous_standby_replaces_a_primary_with_a_long_crash_recovery() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        await FastFailover.EnableAsync(cluster);
        // The agent restarts the primary in place if a busy machine has delayed its last renewal.
        bool isReplaced = false;
        for (int attempt = 0; attempt < 3 && !isReplaced; attempt++) isReplaced = await IsReplacedAfterKillAsync(cluster);
        Assert.True(isReplaced, "the primary was restarted in place each time");
        await writer.MoreAsync(20);
        await cluster.VerifyAsync(writer);
    });

    private static async Task<bool> IsReplacedAfterKillAsync(TestCluster cluster)
    {
        await cluster.WholeAsync();
        TestNode old = await cluster.PrimaryAsync();
        await old.SqlAsync("CHECKPOINT");
        // One commit at a time, so that the standby never reports much WAL to replay.
        for (int i = 0; i < 12; i++) await old.SqlAsync("SELECT pg_logical_emit_message(true, 'test', repeat('x', 4 << 20))::text");
        await cluster.CaughtUpAsync();

        const string started = "SELECT pg_postmaster_start_time()::text";
        string before = await old.SqlAsync<string>(started);
        ProcessControl.Signal(old.PostmasterId(), ProcessControl.SigKill);
        return old != await Wait.ForAsync("a primary with another postmaster", () => cluster.FindOnlyAsync(async node =>
            await node.IsPrimaryAsync() && await node.TrySqlAsync($"{started} WHERE NOT pg_is_in_recovery()") is string now && now != before));
    }
}
