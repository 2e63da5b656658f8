using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.UnitTests;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A rewound server needs WAL from before the fork, which the leader may have removed.</summary>
public sealed class RewindCommonWalTests
{
    [Fact]
    public async Task Rewound_server_keeps_the_wal_of_a_spread_checkpoint_and_of_a_long_record()
    {
        await using DivergedPair pair = await DivergedPair.StartAsync(WriteCommonWalAsync);
        string first = await StopWithOnlyCopyAsync(pair);
        string[] directories = Directory.GetDirectories(pair.InTarget("pg_wal"));

        // A failed attempt must not leave links that retain the WAL.
        Assert.IsType<RewindResult.Failed>(await pair.RewindWithAsync("exit 1"));
        Assert.Equivalent(directories, Directory.GetDirectories(pair.InTarget("pg_wal")), strict: true);

        Assert.IsType<RewindResult.Done>(await pair.RewindAsync());
        Assert.Equivalent(directories, Directory.GetDirectories(pair.InTarget("pg_wal")), strict: true);
        IEnumerable<string> segments = Directory.GetFiles(pair.InTarget("pg_wal"), "00000001????????????????");
        Assert.Equal(first, Path.GetFileName(segments.Min(StringComparer.Ordinal)));
        await pair.AssertFollowsAsync();
    }

    [Fact]
    public async Task Repeated_rewind_makes_missing_links_again()
    {
        await using DivergedPair pair = await DivergedPair.StartAsync(WriteCommonWalAsync);
        string first = await StopWithOnlyCopyAsync(pair);
        RewindResult interrupted = await pair.RewindWithAsync(": > base/1/pg_filenode.map; exit 1");
        Assert.True(Assert.IsType<RewindResult.Failed>(interrupted).DirectoryIsHalfDone);
        // A power cut can lose a link, because links are not flushed.
        File.Delete(pair.InTarget($"pg_wal/{RewindLinks.Name}/{first}"));

        Assert.IsType<RewindResult.Done>(await pair.RewindAsync());

        Assert.True(File.Exists(pair.InTarget($"pg_wal/{first}")));
        await pair.AssertFollowsAsync();
    }

    [Fact]
    public async Task Kept_wal_does_not_count_as_space_that_the_rewind_frees()
    {
        await using DivergedPair pair = await DivergedPair.StartAsync(WriteCommonWalAsync);
        string first = await StopWithOnlyCopyAsync(pair);
        // The leader's file fits only if the segment is deleted. Both files are sparse.
        long size = new DriveInfo(pair.Target.Root).TotalSize + (1L << 30);
        foreach (string path in (string[])[pair.InLeader("huge"), pair.InTarget($"pg_wal/{first}")])
        {
            await using FileStream sparse = File.OpenWrite(path);
            sparse.SetLength(size);
        }

        Assert.Null(await ObstacleAsync());
        Assert.Contains("MB free", await ObstacleAsync(first), StringComparison.Ordinal);
        new RewindLinks(pair.Target.Settings.DataDir).Protect([first]);
        Assert.Contains("MB free", await ObstacleAsync(first), StringComparison.Ordinal);

        async Task<string?> ObstacleAsync(params string[] kept) => (await RewindChecks.RunAsync(
            pair.Leader.Settings.ConnectAddress, pair.Target.Settings, kept, null, static _ => { }, default)).Obstacle;
    }

    [Fact]
    public async Task Links_of_an_unfinished_rewind_do_not_block_the_removal_of_a_separate_wal_directory()
    {
        await using DivergedPair pair = await DivergedPair.StartAsync(
            static target => target.SqlAsync("CHECKPOINT; SELECT pg_switch_wal()::text"));
        VerifiedStopped stopped = await pair.Target.StopAsync();
        string wal = Path.Combine(pair.Target.Root, "wal");
        Directory.Move(pair.InTarget("pg_wal"), wal);
        Directory.CreateSymbolicLink(pair.InTarget("pg_wal"), wal);
        Assert.IsType<RewindResult.Failed>(await pair.RewindWithAsync(": > base/1/pg_filenode.map; exit 1"));
        Assert.NotEmpty(Directory.GetFiles(Path.Combine(wal, RewindLinks.Name)));

        DataDirectory.Wipe(pair.Target.Settings, stopped, Permits.Remove);

        Assert.Empty(Directory.GetFileSystemEntries(wal));
    }

    private static async Task WriteCommonWalAsync(TestInstance target)
    {
        await target.SqlAsync("SELECT 1 FROM pg_create_physical_replication_slot('keeps_all', true)");
        await SpreadCheckpointAsync(target);
        await target.SqlAsync("SELECT pg_logical_emit_message(true, 'long', repeat('x', 2 * setting::int))::text "
            + "FROM pg_settings WHERE name = 'wal_segment_size'");
    }

    /// <summary>Stops the target with the only copy of the common WAL, and returns the first needed segment.</summary>
    private static async Task<string> StopWithOnlyCopyAsync(DivergedPair pair)
    {
        string first = (string)(await pair.Target.SqlAsync("SELECT redo_wal_file FROM pg_control_checkpoint()"))!;
        await pair.Target.StopAsync();
        // Later checkpoints of the leader would remove these segments.
        Array.ForEach(Directory.GetFiles(pair.InLeader("pg_wal"), "00000001*"), File.Delete);
        return first;
    }

    /// <summary>Writes a checkpoint whose record is in a later segment than its redo position.</summary>
    private static async Task SpreadCheckpointAsync(TestInstance server)
    {
        await server.SqlAsync("CREATE TABLE dirty AS SELECT generate_series(1, 100000)");
        Task checkpoint = server.SqlAsync((await server.ControlAsync()).MajorVersion >= 15
            ? "SELECT pg_backup_start('spread')::text"
            : "SELECT pg_start_backup('spread', false, false)::text");
        await Wait.UntilAsync("the checkpoint to begin", async () => await server.SqlAsync(
            "SELECT wait_event IS DISTINCT FROM 'CheckpointerMain' FROM pg_stat_activity "
            + "WHERE backend_type = 'checkpointer'") is true);
        await server.SqlAsync("INSERT INTO dirty VALUES (0); SELECT pg_switch_wal()::text");
        await server.SqlAsync("ALTER SYSTEM SET checkpoint_completion_target = 0");
        await server.SqlAsync("SELECT pg_reload_conf()");
        await checkpoint;
    }
}
