using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A server lacks a resource or a file, or one of its processes hangs. The fault stays until a new client commits.</summary>
public sealed class BrokenServerTests
{
    /// <summary>Seconds that outlast one attempt to apply synchronous_standby_names.</summary>
    private const int SeveralAttempts = 10;
    private static readonly ClusterOptions TwoCopies = new() { DataNodes = 2, Witness = true, Ttl = 15, RetryTimeout = 5 };

    [Theory]
    [InlineData("--nproc=1:1")]
    [InlineData("--nofile=5:5")]
    public Task Primary_that_cannot_start_a_backend_is_replaced(string limit) => RunAsync(async (cluster, old, standby) =>
    {
        Printed limited = await Product.RunProgramAsync(cluster.Root, "prlimit", [$"--pid={old.PostmasterId()}", limit]);
        Assert.True(limited.ExitCode == 0, limited.ToString());
        await TakesOverAsync(cluster, standby, "Stalled");
    });

    [Fact]
    public Task Agent_that_cannot_start_a_thread_exits_and_its_successor_takes_the_primary_over() => RunAsync(async (cluster, primary, _) =>
    {
        int postmaster = primary.PostmasterId();
        Printed limited = await Product.RunProgramAsync(cluster.Root, "prlimit", [$"--pid={primary.AgentId}", "--nproc=1:1"]);
        Assert.True(limited.ExitCode == 0, limited.ToString());
        await Wait.UntilAsync("the agent to exit when concurrent requests need another thread", async () =>
        {
            await Task.WhenAll(Enumerable.Range(0, 64).Select(_ => primary.GetAsync("/cluster")));
            return !primary.AgentRuns;
        });
        Assert.Contains("cannot get memory or a thread", await File.ReadAllTextAsync(primary.Log));
        primary.Start();
        await Wait.UntilAsync("the new agent to answer for the primary", () => primary.PassesAsync("/primary"));
        Assert.Equal(postmaster, primary.PostmasterId());
    });

    [Fact]
    public Task Primary_with_a_damaged_shared_catalog_is_replaced() => RunAsync(async (cluster, old, standby) =>
    {
        File.Delete(Path.Combine(old.DataDirectory, "global", "pg_filenode.map"));
        await TakesOverAsync(cluster, standby, "Stalled");
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task Hung_crash_recovery_is_reported_and_an_operator_can_fail_over(bool killsPostmaster) => RunAsync(async (cluster, old, standby) =>
    {
        int victim = killsPostmaster ? old.PostmasterId() : await ProcessAsync(old, "walwriter");
        await old.SqlAsync("CHECKPOINT");
        // The startup process opens this file before it replays WAL.
        string origins = Path.Combine(old.DataDirectory, "pg_logical", "replorigin_checkpoint");
        File.Delete(origins);
        Assert.Equal(0, (await Product.RunProgramAsync(cluster.Root, "mkfifo", [origins])).ExitCode);
        ProcessControl.Signal(victim, ProcessControl.SigKill);
        await ListShowsAsync(cluster, "[primary.starting]");

        await Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/failover", new JsonObject { ["candidate"] = standby.Name }, Wait.Seconds);
        await TakesOverAsync(cluster, standby, "Failover");
    });

    [Fact]
    public Task Hung_postmaster_without_a_standby_is_restarted_in_place() => RunAsync(async (cluster, primary, standby) =>
    {
        string epoch = await cluster.EpochAsync();
        standby.Crash();
        await Wait.UntilAsync("the primary to continue alone", async () => await primary.TrySqlAsync("SHOW synchronous_standby_names") is "");
        await ListShowsAsync(cluster, "not reporting");

        ProcessControl.Signal(primary.PostmasterId(), ProcessControl.SigStop);
        await CommitsAsync(primary);
        Assert.Equal(epoch, await cluster.EpochAsync());
    });

    [Fact]
    public Task Promotion_that_hangs_in_synchronous_mode_is_abandoned() => RunAsync(async (cluster, old, standby) =>
    {
        await old.SqlAsync("CREATE TABLE acknowledged ()");
        ProcessControl.Signal(await ProcessAsync(standby, "walreceiver"), ProcessControl.SigStop);
        old.Crash();

        await CommitsAsync(standby);
        Assert.Equal(0L, await standby.SqlAsync("SELECT count(*) FROM acknowledged"));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task Syntax_error_that_blocks_commits_is_named_and_fails_health_checks(bool hasSpare) => RunAsync(async (cluster, primary, standby) =>
    {
        string file = Path.Combine(primary.DataDirectory, "postgresql.auto.conf"), correct = await File.ReadAllTextAsync(file);
        await File.AppendAllTextAsync(file, "work_mem = = 1\n");
        standby.Crash();
        await ListShowsAsync(cluster, $"PostgreSQL ignores reloads until you correct {file} line");
        Task commit = primary.SqlAsync("CREATE TABLE waiting ()");
        await Wait.UntilAsync("/primary to fail", async () => !await primary.PassesAsync("/primary"));

        await File.WriteAllTextAsync(file, correct);
        await CommitsAsync(primary);
        await commit;
        await Wait.UntilAsync("/primary to pass", () => primary.PassesAsync("/primary"));
    }, hasSpare ? TwoCopies with { DataNodes = 3, Witness = false } : TwoCopies, stallSeconds: SeveralAttempts);

    [Theory]
    [InlineData("pg_authid")]
    [InlineData("pg_db_role_setting")]
    public Task Catalog_lock_that_blocks_logins_is_named_and_causes_no_failover(string catalog) => RunAsync(async (cluster, primary, _) =>
    {
        string epoch = await cluster.EpochAsync();
        await using (var holder = new NpgsqlConnection(primary.ConnectionString()))
        {
            await holder.OpenAsync();
            await using var take = new NpgsqlCommand($"BEGIN; LOCK {catalog}", holder);
            await take.ExecuteNonQueryAsync();
            await ListShowsAsync(cluster, $"kill {holder.ProcessID}");
            await Wait.UntilAsync("/primary to fail", async () => !await primary.PassesAsync("/primary"));
        }
        await Wait.UntilAsync("/primary to pass", () => primary.PassesAsync("/primary"));
        Assert.Equal(epoch, await cluster.EpochAsync());
    });

    /// <summary>After a switchover, the standby's control file has the former timeline until its next restartpoint.</summary>
    [Fact]
    public Task Standby_with_a_locked_catalog_keeps_its_timeline_and_stays_the_successor() => RunAsync(async (cluster, _, _) =>
    {
        (TestNode standby, TestNode primary) = await cluster.SwitchOverAsync();
        await Wait.UntilAsync("a synchronous standby", () => standby.PassesAsync("/sync"));
        await using var holder = new NpgsqlConnection(primary.ConnectionString());
        await holder.OpenAsync();
        await using var take = new NpgsqlCommand("BEGIN; LOCK pg_authid; SELECT pg_switch_wal()", holder);
        await take.ExecuteNonQueryAsync();

        JsonNode report = await Wait.ForAsync("the standby to report its silence", async () =>
            (await primary.GetAsync("/state")).Json?["members"]?[standby.Name]?["raft"]?["report"] is { } last
            && last.ToJsonString().Contains("follow.unresponsive", StringComparison.Ordinal) ? last : null);
        Assert.Equal((await primary.GetAsync("/state")).Json!["members"]![primary.Name]!["raft"]!["report"]!["timeline"]!.ToString(),
            report["timeline"]!.ToString());
        Assert.Equal(standby.Name, (string?)(await primary.GetAsync("/explain")).Json!["successor"]);
    });

    private static Task RunAsync(Func<TestCluster, TestNode, TestNode, Task> scenario, ClusterOptions? options = null, int stallSeconds = 3) =>
        TestCluster.RunAsync(options ?? TwoCopies, async cluster =>
    {
        await cluster.ConfigureAsync($$"""{"primary_stall_timeout": {{stallSeconds}}, "synchronous_mode": true}""");
        TestNode primary = await cluster.PrimaryAsync();
        TestNode standby = await Wait.ForAsync("a synchronous standby", async () =>
            await cluster.WhereAsync(static node => node.PassesAsync("/sync")) is [var only] ? only : null);
        await scenario(cluster, primary, standby);
    });

    private static Task<int> ProcessAsync(TestNode node, string type) =>
        node.SqlAsync<int>($"SELECT pid FROM pg_stat_activity WHERE backend_type = '{type}'");

    private static Task ListShowsAsync(TestCluster cluster, string text) =>
        Wait.UntilAsync($"list to show '{text}'", async () => (await cluster.CommandAsync("list")).Output.Contains(text, StringComparison.Ordinal));

    private static Task CommitsAsync(TestNode node) => Wait.UntilAsync($"a commit on {node.Name}", async () =>
        await node.TrySqlAsync("CREATE TABLE IF NOT EXISTS served (); INSERT INTO served DEFAULT VALUES RETURNING 1") is 1);

    private static async Task TakesOverAsync(TestCluster cluster, TestNode standby, string cause)
    {
        await CommitsAsync(standby);
        Assert.Equal(cause, (string?)(await cluster.LastChangeAsync(standby))["cause"]);
    }
}
