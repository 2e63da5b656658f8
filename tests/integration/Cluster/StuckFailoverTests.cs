using System.Diagnostics;
using System.Text.Json.Nodes;
using Npgsql;
using Npgsql.Replication;
using Npgsql.Replication.TestDecoding;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A failover or switchover finishes although the fault that holds it up stays in place.</summary>
public sealed class StuckFailoverTests(ITestOutputHelper output)
{
    private static readonly ClusterOptions TwoCopies = new() { DataNodes = 2, Witness = true, Ttl = 10, RetryTimeout = 3 };
    private static readonly ClusterOptions ThreeCopies = new() { Ttl = 10, RetryTimeout = 3 };

    [Fact]
    public Task Standbys_that_never_open_for_sql_after_a_power_cut_elect_a_primary() => TestCluster.RunAsync(ThreeCopies, async cluster =>
    {
        TestNode synchronous = await cluster.StrictStandbyAsync(), old = await cluster.PrimaryAsync();
        await old.SqlAsync("CREATE TABLE pending (id int); CREATE TABLE acknowledged (id int)");
        await using var open = new NpgsqlConnection(old.ConnectionString());
        await open.OpenAsync();
        string savepoints = string.Concat(Enumerable.Repeat("SAVEPOINT s; INSERT INTO pending VALUES (1);", 100));
        await using (var begin = new NpgsqlCommand($"BEGIN; {savepoints}", open)) await begin.ExecuteNonQueryAsync();
        await old.SqlAsync("CHECKPOINT");
        await cluster.CaughtUpAsync();
        TestNode[] standbys = [.. cluster.DataNodes.Where(node => node != old)];
        foreach (TestNode standby in standbys) await standby.SqlAsync("CHECKPOINT");
        await old.SqlAsync("INSERT INTO acknowledged SELECT generate_series(1, 1000)");

        foreach (TestNode node in cluster.Nodes) node.KillAgent();
        foreach (TestNode node in cluster.Nodes) node.Crash();
        foreach (TestNode standby in standbys) standby.Start();
        await CommitsAsync(cluster, old, "the return of the standbys");

        Assert.Same(synchronous, await cluster.PrimaryAsync());
        Assert.Equal(1000L, await synchronous.SqlAsync("SELECT count(*) FROM acknowledged"));
        old.Start();
        await cluster.WholeAsync();
    });

    [Fact]
    public Task Switchover_and_failover_finish_while_restore_command_hangs() => TestCluster.RunAsync(ThreeCopies, async cluster =>
    {
        const string Command = "sleep 1000; cp /nowhere/%f %p";
        await cluster.ConfigureAsync($$$"""{"postgresql": {"recovery_conf": {"restore_command": "{{{Command}}}"} } }""");
        TestNode candidate = await cluster.StrictStandbyAsync(), old = await cluster.PrimaryAsync();
        await EveryNodeHasAsync(cluster, "restore_command", Command);

        Task<ApiAnswer> asked = old.AskForSwitchoverAsync(candidate, Wait.Seconds);
        await CommitsAsync(cluster, old, "the switchover");
        await asked;
        await cluster.WholeAsync();
        await EveryNodeHasAsync(cluster, "restore_command", Command);

        await cluster.StrictStandbyAsync();
        TestNode crashed = await cluster.PrimaryAsync();
        await crashed.SqlAsync("CREATE TABLE acknowledged ()");
        crashed.Crash();
        await CommitsAsync(cluster, crashed, "the crash");
        await (await cluster.PrimaryAsync()).SqlAsync("TABLE acknowledged");
    });

    [Fact]
    public Task Switchover_ends_a_consumer_of_an_unmanaged_slot_that_does_not_confirm()
    {
        const string Dynamic = """
            { "ttl": 10, "loop_wait": 1, "retry_timeout": 3,
              "postgresql": { "parameters": { "shared_buffers": "16MB", "wal_level": "logical", "wal_sender_timeout": 0 } } }
            """;
        return TestCluster.RunAsync(TwoCopies with { Dynamic = Dynamic }, async cluster =>
        {
            TestNode old = await cluster.PrimaryAsync(), candidate = await cluster.ReplicaAsync();
            await old.SqlAsync("SELECT pg_create_logical_replication_slot('own', 'test_decoding')::text");
            await old.SqlAsync("CREATE TABLE changes AS SELECT 1");
            using var ending = new CancellationTokenSource();
            var consumer = new LogicalReplicationConnection(old.ConnectionString()) { WalReceiverTimeout = Timeout.InfiniteTimeSpan };
            await consumer.Open();
            IAsyncEnumerator<TestDecodingData> changes = consumer.StartReplication(new TestDecodingReplicationSlot("own"), ending.Token).GetAsyncEnumerator();
            Assert.True(await changes.MoveNextAsync());

            Task<ApiAnswer> asked = old.AskForSwitchoverAsync(candidate, Wait.Seconds);
            await CommitsAsync(cluster, old, "the switchover");
            Assert.Equal(200, (await asked).Status);
            await ending.CancelAsync();
            // The server has closed the connection.
            await Record.ExceptionAsync(async () => await changes.DisposeAsync());
            await Record.ExceptionAsync(async () => await consumer.DisposeAsync());
        });
    }

    [Fact]
    public Task Members_follow_the_recorded_timeline_when_the_archive_has_the_history_of_a_trial_restore() => TestCluster.RunAsync(TwoCopies, async cluster =>
    {
        string archive = Directory.CreateDirectory(Path.Combine(cluster.Root, "archive")).FullName, command = $"cp {archive}/%f %p";
        await cluster.ConfigureAsync($$$"""{"postgresql": {"recovery_conf": {"restore_command": "{{{command}}}"} } }""");
        await EveryNodeHasAsync(cluster, "restore_command", command);
        TestNode old = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        string fork = await old.SqlAsync<string>("SELECT pg_current_wal_insert_lsn()::text");
        await old.SqlAsync("CREATE TABLE after_the_trial (); CHECKPOINT");
        await cluster.CaughtUpAsync();
        await File.WriteAllTextAsync(Path.Combine(archive, "00000002.history"), $"1\t{fork}\tno recovery target specified\n");

        // A standby that loses its connection copies the file into its pg_wal.
        int postmaster = standby.PostmasterId();
        await old.SqlAsync("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication");
        await Wait.UntilAsync("the standby to be restarted on the recorded timeline", async () =>
            await standby.TrySqlAsync("SHOW recovery_target_timeline") is "1" && standby.PostmasterId() != postmaster);
        await cluster.WholeAsync();

        foreach (TestNode node in cluster.Nodes) node.SignalAgent(ProcessControl.SigTerm);
        foreach (TestNode node in cluster.Nodes) await node.AgentExitAsync();
        cluster.StartAll();
        await CommitsAsync(cluster, null, "the restart");
        await cluster.WholeAsync();

        await cluster.SwitchOverAsync();
        await cluster.WholeAsync();
        await cluster.CaughtUpAsync();
        foreach (TestNode node in cluster.DataNodes)
        {
            await node.SqlAsync("TABLE after_the_trial");
            JsonNode status = (await node.GetAsync("/patroni")).Json!;
            Assert.True((int?)status["timeline"] > 2 && status["pending_restart"] is null, status.ToString());
        }
    });

    [Fact]
    public Task Candidate_that_dies_in_its_promotion_reports_the_error_and_another_is_promoted() => TestCluster.RunAsync(ThreeCopies, async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync();
        TestNode[] standbys = [.. cluster.DataNodes.Where(node => node != old)];
        // The promotion cannot create the first segment of the new timeline, and ends with a FATAL error.
        await cluster.CaughtUpAsync();
        foreach (TestNode standby in standbys)
        {
            // A member whose disk probe cannot create its file reports a disk failure, and is never promoted.
            string wal = Path.Combine(standby.DataDirectory, "pg_wal");
            await Wait.UntilAsync($"the first disk probe of {standby.Name}", () => File.Exists(Path.Combine(wal, DiskProbe.FileName)));
            File.SetUnixFileMode(wal, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }

        old.Crash();
        foreach (TestNode standby in standbys)
        {
            await Wait.UntilAsync($"{standby.Name} to report why its promotion failed", async () =>
                (await standby.GetAsync("/cluster")).Json?["members"] is JsonArray members
                && members.Any(member => (string?)member!["name"] == standby.Name && member.ToString().Contains("FATAL", StringComparison.Ordinal)));
        }
        TestNode repaired = standbys[^1];
        File.SetUnixFileMode(Path.Combine(repaired.DataDirectory, "pg_wal"), UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        await CommitsAsync(cluster, old, "the repair of one standby");
        Assert.Same(repaired, await cluster.PrimaryAsync());
    });

    [Fact]
    public Task Strict_winner_fetches_wal_from_the_only_other_standby_which_then_needs_no_rewind() => TestCluster.RunAsync(ThreeCopies, async cluster =>
    {
        // The source then has no slot for the winner.
        await cluster.ConfigureAsync("""{"member_slots_ttl": 0}""");
        // An election waits only a second for answers, so on a busy machine it can miss the standby that is ahead.
        for (int attempt = 1; !await FailsOverWithCatchUpAsync(cluster); attempt++)
        {
            Assert.True(attempt < 3, "no election named a WAL source");
            await cluster.FormAsync();
        }
    });

    private async Task<bool> FailsOverWithCatchUpAsync(TestCluster cluster)
    {
        TestNode synchronous = await cluster.StrictStandbyAsync(), old = await cluster.PrimaryAsync();
        TestNode ahead = cluster.DataNodes.Single(node => node != old && node != synchronous);
        await Wait.UntilAsync("the source to have no slots", async () => await ahead.TrySqlAsync("SELECT count(*) FROM pg_replication_slots") is 0L);
        int postmaster = ahead.PostmasterId();
        int sender = await old.SqlAsync<int>("SELECT pid FROM pg_stat_replication WHERE sync_state = 'sync'");
        // The agent would replace the synchronous standby. Its lease lasts long enough for the next steps.
        old.KillAgent();
        ProcessControl.Signal(sender, ProcessControl.SigStop);
        await old.SqlAsync("SET synchronous_commit = local; CREATE TABLE unconfirmed AS SELECT 1");
        await Wait.UntilAsync("the asynchronous standby to be ahead", async () => await ahead.TrySqlAsync("TABLE unconfirmed") is 1);
        ProcessControl.Signal(sender, ProcessControl.SigKill);
        old.Crash();

        await CommitsAsync(cluster, old, "the crash");
        Assert.Same(synchronous, await cluster.PrimaryAsync());
        if (!(await synchronous.GetAsync("/events?limit=1000")).Body.Contains("wal_source", StringComparison.Ordinal)) return false;
        Assert.Equal(1, await synchronous.SqlAsync("TABLE unconfirmed"));
        Assert.Equal(postmaster, ahead.PostmasterId());
        return true;
    }

    private static Task EveryNodeHasAsync(TestCluster cluster, string name, string value) => Wait.UntilAsync($"{name} on every node", async () =>
        (await cluster.WhereAsync(async node => !node.IsWitness && value.Equals(await node.TrySqlAsync($"SHOW {name}")))).Length == cluster.DataNodes.Count);

    /// <summary>Waits until a new client commits on a node other than the given one.</summary>
    private async Task CommitsAsync(TestCluster cluster, TestNode? old, string since)
    {
        var watch = Stopwatch.StartNew();
        await Wait.UntilAsync($"a commit after {since}", async () => await cluster.FindPrimaryAsync() is { } primary && primary != old
            && await primary.TrySqlAsync($"CREATE TABLE t{Guid.NewGuid():N} (); SELECT true") is true);
        output.WriteLine($"A client committed {watch.Elapsed.TotalSeconds:0.0} s after {since}.");
    }
}
