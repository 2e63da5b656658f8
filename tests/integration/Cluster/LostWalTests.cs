using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>WAL files of a running primary are deleted or damaged, and no agent destroys a good copy.</summary>
public sealed class LostWalTests
{
    private const string Rows = "SELECT count(*) FROM kept";

    [Fact]
    public Task Primary_starts_again_after_each_kind_of_loss() =>
        TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 1 }, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        await FillAsync(primary);
        Func<Task>[] losses =
        [
            () => DeleteWalAsync(primary),
            async () => await File.WriteAllBytesAsync(await CurrentSegmentAsync(primary), []),
            async () =>
            {
                string needed = await CurrentSegmentAsync(primary);
                await primary.SqlAsync("SELECT pg_switch_wal()::text");
                await InsertAsync(primary);
                File.Delete(needed);
            },
        ];
        foreach (Func<Task> lose in losses)
        {
            // A restart at once comes before any periodic check.
            long rows = await LoseAsync(lose);
            await primary.RestartPostgresAsync();
            await AssertRowsAsync(primary, rows);

            string checkpoint = await primary.SqlAsync<string>("SELECT redo_lsn::text FROM pg_control_checkpoint()");
            rows = await LoseAsync(lose);
            await Wait.UntilAsync("the agent's checkpoint", async () =>
                await primary.TrySqlAsync($"SELECT redo_lsn > '{checkpoint}' FROM pg_control_checkpoint()") is true);
            await primary.ProblemEndsAsync("data.wal-lost");
            primary.KillPostgres();
            await AssertRowsAsync(primary, rows);
        }

        async Task<long> LoseAsync(Func<Task> lose)
        {
            await InsertAsync(primary);
            await lose();
            await InsertAsync(primary);
            return await primary.SqlAsync<long>(Rows);
        }
    });

    [Fact]
    public Task Standby_takes_over_from_a_primary_that_dies_without_its_wal() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        string archive = await StartArchivingAsync(cluster);
        await cluster.StartQuorumModeAsync(strict: false);
        TestNode primary = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        long rows = await FillAsync(primary);
        await cluster.CaughtUpAsync();
        await cluster.ShortenLeaseAsync();
        await cluster.PauseAsync(true);
        File.Delete(await CurrentSegmentAsync(primary));
        await InsertAsync(primary);
        string? problem = await primary.AwaitProblemAsync("data.wal-lost");
        await Wait.UntilAsync("the report to reach the standby", async () =>
            problem is null || (await standby.GetAsync("/cluster")).Json!.ToJsonString().Contains("data.wal-lost", StringComparison.Ordinal));
        await Wait.UntilAsync("the standby to suspend restore_command",
            async () => problem is null || await standby.TrySqlAsync("SHOW restore_command") is "");
        // As archive_timeout would, in a pause that lasts.
        string segment = await primary.SqlAsync<string>("SELECT pg_walfile_name(pg_switch_wal())");
        await Wait.UntilAsync("the damaged segment in the archive", () => File.Exists(Path.Combine(archive, segment)));

        await standby.RestartPostgresAsync();
        Printed reinit = await cluster.CommandAsync("reinit", TestCluster.Scope, standby.Name, "--force", "--wait");
        Assert.Empty(Directory.GetFiles(WalDirectory(primary), "damaged-*"));
        primary.Crash();
        await standby.RestartPostgresAsync();
        await AssertRowsAsync(standby, rows);
        Assert.NotNull(problem);
        Assert.NotEqual(0, reinit.ExitCode);

        await cluster.ConfigureAsync("""{"pause": null}""");
        await Wait.UntilAsync("the end of the lease", async () =>
            (await cluster.CommandAsync("raft", "expire", primary.Name, "--force")).ExitCode == 0);
        await Wait.UntilAsync("a failover", async () => await cluster.FindPrimaryAsync() is not null
            || (await cluster.CommandAsync("failover", "--candidate", standby.Name, "--accept-data-loss", "--force")).ExitCode == 0);
        Assert.True(await (await cluster.PrimaryAsync()).SqlAsync<long>(Rows) >= rows);
    });

    [Fact]
    public Task Standbys_keep_their_copies_and_are_cloned_one_at_a_time() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        string archive = await StartArchivingAsync(cluster);
        // A clone from the second timeline needs the history file, which is deleted too.
        (_, TestNode primary) = await cluster.SwitchOverAsync();
        await cluster.WholeAsync();
        await cluster.StartQuorumModeAsync(strict: true);
        TestNode[] standbys = [.. cluster.DataNodes.Where(node => node != primary)];
        await FillAsync(primary);
        await cluster.CaughtUpAsync();
        string segment = Path.GetFileName(await CurrentSegmentAsync(primary));
        byte[] good = File.ReadAllBytes(Path.Combine(WalDirectory(standbys[0]), segment))[..100_000];

        await DeleteWalAsync(primary);
        await InsertAsync(primary);
        long rows = await primary.SqlAsync<long>(Rows);
        Assert.NotNull(await primary.AwaitProblemAsync("data.wal-set-aside"));
        await InsertAsync(primary, rows: 1);
        string next = await primary.SqlAsync<string>("SELECT pg_walfile_name(pg_switch_wal())");
        // An archiver that is only paused returns after a minute.
        await Wait.UntilAsync("archiving to continue", () => File.Exists(Path.Combine(archive, next)), 50);
        await Wait.UntilAsync("both standbys to be cloned", async () =>
        {
            TestNode[] running = await cluster.WhereAsync(async node => node != primary && await node.TrySqlAsync(Rows) is long);
            // The two queries are not simultaneous, so a standby can start or stop between them.
            Assert.True(running.Length > 0 || (await cluster.WhereAsync(async node => await node.TrySqlAsync(Rows) is long)).Length > 1);
            return standbys.All(static node => node.KeptDirectories().Length == 1) && await cluster.IsWholeAsync();
        }, 300);

        Assert.False(File.Exists(Path.Combine(archive, segment)));
        Assert.Same(primary, await cluster.PrimaryAsync());
        foreach (TestNode standby in standbys)
        {
            Assert.Equal(good, File.ReadAllBytes(Path.Combine(standby.KeptDirectories()[0], "pg_wal", segment))[..good.Length]);
            await AssertRowsAsync(standby, rows);
        }
        await primary.SqlAsync("INSERT INTO kept VALUES (0)");
        File.Delete(Assert.Single(Directory.GetFiles(WalDirectory(primary), "damaged-*")));
        await primary.ProblemEndsAsync("data.wal-set-aside");
    });

    [Fact]
    public Task Standby_streams_a_gap_again_only_from_an_intact_segment() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        await FillAsync(primary);
        string life = standby.Life;
        await MakeGapAsync();
        await AssertRowsAsync(standby, await primary.SqlAsync<long>(Rows));
        Assert.Equal(life, standby.Life);

        // The primary's agent does not read this page again, so only the standby's comparison can find the damage.
        await cluster.WholeAsync();
        await primary.SqlAsync("SELECT pg_switch_wal()::text");
        await primary.SqlAsync("SELECT pg_logical_emit_message(true, 'padding', repeat('x', 3000000))::text");
        await primary.SqlAsync("CHECKPOINT");
        await cluster.CaughtUpAsync();
        string segment = await CurrentSegmentAsync(primary), own = Path.Combine(WalDirectory(standby), Path.GetFileName(segment));
        await ZeroAsync(segment, 2_000_000);
        byte[] good = File.ReadAllBytes(own)[..2_500_000];
        await MakeGapAsync();
        string? problem = await standby.AwaitProblemAsync("follow.wal-removed");
        Assert.Equal(good, File.ReadAllBytes(own)[..good.Length]);
        Assert.NotNull(problem);

        async Task MakeGapAsync()
        {
            await standby.SqlAsync("SELECT pg_wal_replay_pause()::text");
            // The paused replay may have read ahead, so the gap is on a later page.
            await InsertAsync(primary, 5_000);
            long offset = await primary.SqlAsync<int>("SELECT file_offset FROM pg_walfile_name_offset(pg_current_wal_flush_lsn())");
            await InsertAsync(primary);
            await primary.ReceivedAsync(standby);
            await ZeroAsync(Path.Combine(WalDirectory(standby), Path.GetFileName(await CurrentSegmentAsync(primary))), offset);
            await standby.SqlAsync("SELECT pg_wal_replay_resume()::text");
        }
    });

    /// <summary>A plain copy archives a damaged segment, which pgBackRest would refuse.</summary>
    private static async Task<string> StartArchivingAsync(TestCluster cluster)
    {
        string archive = Directory.CreateDirectory(Path.Combine(cluster.Root, "archive")).FullName;
        await cluster.ConfigureAsync(new JsonObject
        {
            ["postgresql"] = new JsonObject
            {
                ["parameters"] = new JsonObject { ["archive_mode"] = "on", ["archive_command"] = $"cp %p {archive}/%f" },
                ["recovery_conf"] = new JsonObject { ["restore_command"] = $"cp {archive}/%f %p" },
            },
        }.ToJsonString());
        foreach (TestNode node in cluster.DataNodes)
        {
            await Wait.UntilAsync($"archiving on {node.Name}", async () =>
            {
                await node.RestartPostgresAsync();
                return await node.TrySqlAsync("SHOW archive_mode") is "on";
            });
        }
        await cluster.WholeAsync();
        return archive;
    }

    private static async Task<long> FillAsync(TestNode primary)
    {
        await primary.SqlAsync("CREATE TABLE kept (id int)");
        await InsertAsync(primary, 5_000);
        return await primary.SqlAsync<long>(Rows);
    }

    /// <summary>Each call is a new session, which creates the current segment again if it was deleted.</summary>
    private static async Task InsertAsync(TestNode primary, int rows = 500) =>
        await primary.SqlAsync($"SET synchronous_commit = local; INSERT INTO kept SELECT generate_series(1, {rows})");

    private static Task AssertRowsAsync(TestNode node, long rows) =>
        Wait.UntilAsync($"{rows} rows on {node.Name}", async () => await node.TrySqlAsync(Rows) as long? >= rows);

    private static Task DeleteWalAsync(TestNode node) => Shell.MustAsync("sh", "-c", "rm -r \"$0\"/*", WalDirectory(node));

    private static async Task ZeroAsync(string path, long offset)
    {
        await using var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        file.Position = offset;
        await file.WriteAsync(new byte[256]);
    }

    private static async Task<string> CurrentSegmentAsync(TestNode primary) =>
        Path.Combine(WalDirectory(primary), await primary.SqlAsync<string>("SELECT pg_walfile_name(pg_current_wal_flush_lsn())"));

    private static string WalDirectory(TestNode node) => Path.Combine(node.DataDirectory, "pg_wal");
}
