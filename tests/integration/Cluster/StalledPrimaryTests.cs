using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// A primary runs but does not serve. Each fault stays in place, and a client that opens a new connection is the judge. The tests share one cluster in strict
/// synchronous mode, whose lease is long enough not to expire.
/// </summary>
public sealed class StalledPrimaryTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task Primary_with_stopped_processes_is_replaced_and_loses_nothing(bool onlyPostmaster) => RunAsync(async (cluster, old, writer) =>
    {
        foreach (int process in onlyPostmaster ? [old.PostmasterId()] : old.PostgresProcesses) ProcessControl.Signal(process, ProcessControl.SigStop);
        await IsReplacedAsync(cluster, old, writer, "Stalled");
    });

    [Fact]
    public Task Primary_whose_wal_is_not_flushed_is_replaced() => RunAsync(async (cluster, old, writer) =>
    {
        await using var session = new NpgsqlConnection(old.ConnectionString());
        await session.OpenAsync();
        // A backend sleeps for commit_delay while it holds WALWriteLock.
        await using var commits = new NpgsqlCommand("""
            DO $$ BEGIN
              SET commit_delay = 100000; SET commit_siblings = 0; CREATE TABLE IF NOT EXISTS delayed ();
              LOOP INSERT INTO delayed DEFAULT VALUES; COMMIT; END LOOP;
            END $$
            """, session) { CommandTimeout = 0 };
        int backend = session.ProcessID;
        Task running = commits.ExecuteNonQueryAsync();
        await Wait.UntilAsync("the backend to be stopped while it holds the lock", async () =>
        {
            ProcessControl.Signal(backend, ProcessControl.SigCont);
            if (await old.SqlAsync<long>("SELECT count(*) FROM pg_stat_activity WHERE lower(wait_event) = 'walwrite'") == 0) return false;
            ProcessControl.Signal(backend, ProcessControl.SigStop);
            return await old.SqlAsync<bool>($"""
                SELECT (SELECT wait_event IS NULL OR wait_event = 'CommitDelay' FROM pg_stat_activity WHERE pid = {backend})
                  AND EXISTS (SELECT FROM pg_stat_activity WHERE wait_event_type = 'LWLock' AND lower(wait_event) = 'walwrite' AND pid <> {backend})
                """);
        });
        try
        {
            await IsReplacedAsync(cluster, old, writer, "Stalled");
        }
        catch
        {
            // Closing the session would wait for the stopped backend for ever.
            ProcessControl.Signal(backend, ProcessControl.SigKill);
            throw;
        }
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => running);
    });

    [Fact]
    public Task Primary_in_a_crash_loop_is_replaced() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await cluster.StrictStandbyAsync();
        TestNode old = await cluster.PrimaryAsync();
        await using Writer writer = await Writer.StartAsync(cluster);
        await Wait.UntilAsync("another primary", async () =>
        {
            // The postmaster survives, and restarts all backends. The agent's session shows that the agent has seen it run.
            if (await old.TrySqlAsync("SELECT min(pid) FROM pg_stat_activity WHERE application_name = 'Patroni.Raft' AND state = 'idle' "
                + "AND state_change < now() - interval '0.2 s' AND NOT pg_is_in_recovery()") is int backend)
            {
                ProcessControl.Signal(backend, ProcessControl.SigKill);
            }
            return await cluster.FindPrimaryAsync() is { } found && found != old;
        });
        await IsReplacedAsync(cluster, old, writer, "Stalled");
    });

    [Fact]
    public Task Smart_shutdown_fails_health_checks_and_ends_in_a_restart_in_place() => RunAsync(async (cluster, primary, writer) =>
    {
        string epoch = await cluster.EpochAsync();
        await cluster.ConfigureAsync("""{"primary_stall_timeout": 0}""");
        await Wait.UntilAsync("the setting to arrive", async () => (int?)(await primary.GetAsync("/config")).Json?["primary_stall_timeout"] == 0);
        int postmaster = primary.PostmasterId();
        ProcessControl.Signal(postmaster, ProcessControl.SigTerm);

        await Wait.UntilAsync("list to name the cause", async () => (await cluster.CommandAsync("list")).Output.Contains("is shutting down", StringComparison.Ordinal));
        Assert.Equal((503, 200), ((await primary.GetAsync("/primary")).Status, (await primary.GetAsync("/liveness")).Status));
        Assert.Matches(@"(?m)^patroni_raft_primary_stalled\{.*\} 1$", (await primary.GetAsync("/metrics")).Body);
        Assert.Equal(postmaster, primary.PostmasterId());

        await cluster.ConfigureAsync("""{"primary_stall_timeout": 3}""");
        await CommitsAsync(await cluster.PrimaryAsync());
        Assert.Equal(epoch, await cluster.EpochAsync());
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Primary_whose_shutdown_hangs_is_replaced() => RunAsync(async (cluster, old, writer) =>
    {
        ProcessControl.Signal(await old.SqlAsync<int>("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"), ProcessControl.SigStop);
        ProcessControl.Signal(old.PostmasterId(), ProcessControl.SigTerm);
        await IsReplacedAsync(cluster, old, writer, "Stalled");
    });

    [Fact]
    public Task Operator_can_fail_over_from_a_hung_primary() => RunAsync(async (cluster, old, writer) =>
    {
        await cluster.ConfigureAsync("""{"primary_stall_timeout": 0}""");
        TestNode candidate = await cluster.StrictStandbyAsync();
        foreach (int process in old.PostgresProcesses) ProcessControl.Signal(process, ProcessControl.SigStop);
        await Wait.UntilAsync("explain to name the cause", async () =>
            (await cluster.CommandAsync("explain")).Output.Contains("does not answer new connections", StringComparison.Ordinal));

        ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/failover", new JsonObject { ["candidate"] = candidate.Name }, Wait.Seconds);
        Assert.True(answer.Status == 200, answer.ToString());
        await IsReplacedAsync(cluster, old, writer, "Failover");
    });

    /// <summary>A stopped checkpointer is no stall, so the failover begins with a clean shutdown, which then hangs.</summary>
    [Fact]
    public Task Failover_finishes_when_the_hang_shows_only_in_the_shutdown() => RunAsync(async (cluster, old, writer) =>
    {
        await cluster.ConfigureAsync("""{"primary_stall_timeout": 0}""");
        TestNode candidate = await cluster.StrictStandbyAsync();
        ProcessControl.Signal(await old.SqlAsync<int>("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"), ProcessControl.SigStop);

        // The response may report an unknown status, because the request waits for a limited time.
        await Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/failover", new JsonObject { ["candidate"] = candidate.Name }, Wait.Seconds);
        await IsReplacedAsync(cluster, old, writer, "Failover");
    });

    private Task RunAsync(Func<TestCluster, TestNode, Writer, Task> scenario) => shared.RunAsync(async cluster =>
    {
        await cluster.ConfigureAsync("""{"primary_stall_timeout": 3}""");
        await cluster.StrictStandbyAsync();
        await using Writer writer = await Writer.StartAsync(cluster);
        await scenario(cluster, await cluster.PrimaryAsync(), writer);
    });

    private static async Task IsReplacedAsync(TestCluster cluster, TestNode old, Writer writer, string cause)
    {
        await cluster.OtherPrimaryAsync(old);
        TestNode primary = await cluster.PrimaryAsync();
        await CommitsAsync(primary);
        Assert.Equal(cause, (string?)(await cluster.LastChangeAsync(primary))["cause"]);
        await cluster.VerifyAsync(writer);
    }

    private static Task<int> CommitsAsync(TestNode primary) =>
        primary.SqlAsync<int>("CREATE TABLE IF NOT EXISTS served (); INSERT INTO served DEFAULT VALUES RETURNING 1");
}
