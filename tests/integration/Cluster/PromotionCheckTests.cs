using System.Globalization;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// A promotion keeps all WAL that the election counted. In each test the standby <c>Favorite</c> has the highest
/// failover priority, and its promotion would end before its received position.
/// </summary>
public sealed class PromotionCheckTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private const string Target = "before_migration";

    /// <summary>The directory is relative to the data directory, so each node has its own archive.</summary>
    private const string PartialRestore = "cp ../archive/%f %p || cp ../archive/%f.partial %p";

    /// <summary>How a standby loses WAL that it has confirmed but not replayed.</summary>
    public enum Gap
    {
        /// <summary><c>restore_command</c> replaces the segment with a stale <c>.partial</c> file.</summary>
        ReplacedSegment,
        DamagedRecord,
        DeletedSegment,
    }

    private sealed record Scene(TestCluster Cluster, TestNode Primary, TestNode Favorite, TestNode Other, Writer Writer);

    [Fact]
    public Task Standby_with_a_recovery_target_leaves_the_election_to_the_complete_standby() => RunAsync(async scene =>
    {
        (TestCluster cluster, TestNode old, TestNode held, TestNode other, Writer writer) = scene;
        await HoldAtTargetAsync(scene);
        string? problem = await held.AwaitProblemAsync("replication.recovery-target");
        string[] lives = [held.Life, other.Life];
        await cluster.ShortenLeaseAsync();
        await WriteLastRowsAsync(scene, reachesOther: true);
        old.Crash();

        Assert.Same(other, await cluster.SuccessorAsync(writer));
        Assert.NotNull(problem);
        await RemoveTargetAsync(held);
        await held.RestartPostgresAsync();
        await held.ProblemEndsAsync("replication.recovery-target");
        old.Start();
        await cluster.VerifyAsync(writer);
        Assert.Equal(lives, new[] { held.Life, other.Life });
    });

    [Fact]
    public Task Standby_with_a_recovery_target_and_the_most_wal_wins_after_a_restart() => RunAsync(async scene =>
    {
        (TestCluster cluster, TestNode old, TestNode held, TestNode other, Writer writer) = scene;
        await HoldAtTargetAsync(scene);
        await cluster.ShortenLeaseAsync();
        await old.SuspendSenderAsync(other);
        await WriteLastRowsAsync(scene, reachesOther: false);
        old.Crash();

        Assert.Same(held, await cluster.SuccessorAsync(writer));
        await RemoveTargetAsync(held);
        old.Start();
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Winner_with_blocked_replay_is_promoted_without_the_stale_partial_segment() => RunAsync(async scene =>
    {
        (TestCluster cluster, TestNode old, TestNode favorite, TestNode other, Writer writer) = scene;
        await SetRestoreCommandAsync(cluster, PartialRestore);
        string? problem = await favorite.AwaitProblemAsync("archive.partial-restore");
        await using var query = new BlockingQuery();
        await query.StartAsync(cluster, favorite, other);
        await cluster.ShortenLeaseAsync();
        await ArchivePartialSegmentAsync(scene, favorite, other);
        await WriteLastRowsAsync(scene, reachesOther: true);
        old.Crash();

        await cluster.SuccessorAsync(writer);
        Assert.NotNull(problem);
        await query.EndAsync();
        await RecoverAsync(scene);
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Winner_with_a_backlog_that_takes_several_looks_to_read_is_promoted() => RunAsync(async scene =>
    {
        (TestCluster cluster, TestNode old, TestNode favorite, _, Writer writer) = scene;
        await favorite.SqlAsync("SELECT pg_wal_replay_pause()::text");
        await old.SqlAsync(
            "SELECT count(pg_logical_emit_message(true, 'padding', repeat('x', 100000))) FROM generate_series(1, 800)");
        await cluster.ShortenLeaseAsync();
        await old.SuspendSenderAsync(scene.Other);
        await WriteLastRowsAsync(scene, reachesOther: false);
        old.Crash();

        Assert.Same(favorite, await cluster.SuccessorAsync(writer));
        await RecoverAsync(scene);
        await cluster.VerifyAsync(writer);
    });

    [Theory]
    [InlineData(Gap.ReplacedSegment)]
    [InlineData(Gap.DamagedRecord)]
    public Task Complete_standby_takes_over_from_a_winner_with_a_gap(Gap gap) => RunAsync(async scene =>
    {
        (TestCluster cluster, _, _, TestNode other, Writer writer) = scene;
        string life = other.Life;
        await LosePrimaryAsync(scene, gap, reachesOther: true);

        Assert.Same(other, await cluster.SuccessorAsync(writer));
        await RecoverAsync(scene);
        await cluster.VerifyAsync(writer);
        Assert.Equal(life, other.Life);
    });

    [Theory]
    [InlineData(Gap.ReplacedSegment)]
    [InlineData(Gap.DeletedSegment)]
    public Task Operator_decides_when_no_member_has_the_confirmed_records(Gap gap) => RunAsync(async scene =>
    {
        (TestCluster cluster, _, TestNode favorite, _, Writer writer) = scene;
        await LosePrimaryAsync(scene, gap, reachesOther: false);

        Assert.Null(await cluster.ElectionResultAsync(writer));
        JsonNode explained = JsonNode.Parse((await cluster.CommandAsync("explain", "-f", "json")).Output)!;
        Assert.DoesNotMatch("^Nothing", LossOf(explained["changes"]![0]!));

        Printed failover =
            await cluster.CommandAsync("failover", "--candidate", favorite.Name, "--accept-data-loss", "--force");
        Assert.True(failover.ExitCode == 0, failover.Output + failover.Error);
        Assert.Same(favorite, await cluster.PrimaryAsync());
        await AssertRowsLostAsync(favorite, writer);
        Assert.Matches("^(Known|Possible)$", LossOf(await cluster.LastChangeAsync(favorite)));
        await RecoverAsync(scene);
    });

    [Fact]
    public Task Operator_decides_when_a_start_replaces_the_confirmed_segment() => RunAsync(async scene =>
    {
        (TestCluster cluster, TestNode old, TestNode favorite, TestNode other, Writer writer) = scene;
        await SetRestoreCommandAsync(cluster, PartialRestore);
        await using var query = new BlockingQuery();
        await query.StartAsync(cluster, favorite);
        await cluster.ShortenLeaseAsync();
        await old.SuspendSenderAsync(other);
        await ArchivePartialSegmentAsync(scene, favorite);
        await WriteLastRowsAsync(scene, reachesOther: false);
        favorite.Crash();
        old.Crash();
        favorite.Start();

        Assert.Null(await cluster.ElectionResultAsync(writer));
        await RecoverAsync(scene);
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Asynchronous_mode_promotes_a_winner_with_a_gap_and_reports_the_loss() =>
        RunAsync(synchronous: false, scenario: async scene =>
    {
        (TestCluster cluster, TestNode old, TestNode favorite, _, Writer writer) = scene;
        await LosePrimaryAsync(scene, Gap.DamagedRecord, reachesOther: false);
        await cluster.RestoreTtlAsync();

        await cluster.OtherPrimaryAsync(old);
        Assert.Same(favorite, await cluster.PrimaryAsync());
        await AssertRowsLostAsync(favorite, writer);
        Assert.Equal("Known", LossOf(await cluster.LastChangeAsync(favorite)));
        await RecoverAsync(scene);
    });

    private Task RunAsync(Func<Scene, Task> scenario, bool synchronous = true) => shared.RunAsync(async cluster =>
    {
        await (synchronous ? cluster.StartQuorumModeAsync(strict: false) : cluster.StopSynchronousModeAsync());
        TestNode primary = await cluster.PrimaryAsync(), favorite = await cluster.ReplicaAsync();
        await PreferAsync(cluster, favorite);
        // The WAL of a scenario fits into one new segment.
        await primary.SqlAsync("SELECT pg_switch_wal()::text");
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode other = cluster.DataNodes.Single(node => node != primary && node != favorite);
        await scenario(new(cluster, primary, favorite, other, writer));
    });

    /// <summary>Makes a node win an election among standbys with equal WAL.</summary>
    private static async Task PreferAsync(TestCluster cluster, TestNode favorite)
    {
        foreach (TestNode node in cluster.DataNodes)
            cluster.Document["nodes"]![node.Name]!["tags"] = new JsonObject { ["failover_priority"] = PriorityOf(node) };
        cluster.WriteFile();
        foreach (TestNode node in cluster.DataNodes)
        {
            node.SignalAgent(ProcessControl.SigHup);
            await Wait.UntilAsync($"the failover priority of {node.Name}", async () =>
                (await node.GetAsync("/patroni")).Json?["tags"]?["failover_priority"]?.ToString() == $"{PriorityOf(node)}");
        }

        int PriorityOf(TestNode node) => node == favorite ? 3 : 2;
    }

    /// <summary>Restarts the favorite by hand with a recovery target, and lets its replay reach that target.</summary>
    private static async Task HoldAtTargetAsync(Scene scene)
    {
        (TestCluster cluster, TestNode primary, TestNode held, _, _) = scene;
        await cluster.PauseAsync(true);
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", held.DataDirectory, "-m", "fast", "-w", "stop");
        await File.AppendAllLinesAsync(AutoConf(held), [$"recovery_target_name = '{Target}'"]);
        // Unlike "start", "restart" uses the options of the last start.
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", held.DataDirectory, "-l",
            Path.Combine(held.Directory, "postgres-by-hand.log"), "-w", "restart");
        await cluster.PauseAsync(false);
        await cluster.WholeAsync();
        await cluster.FullSetAsync();
        await primary.SqlAsync($"SELECT pg_create_restore_point('{Target}')::text");
        await Wait.UntilAsync($"{held.Name} to pause at its recovery target",
            async () => await held.TrySqlAsync("SELECT pg_is_wal_replay_paused()") is true);
    }

    private static async Task RemoveTargetAsync(TestNode node)
    {
        string[] lines = await File.ReadAllLinesAsync(AutoConf(node));
        await File.WriteAllLinesAsync(AutoConf(node),
            lines.Where(static line => !line.Contains(Target, StringComparison.Ordinal)));
    }

    private static string AutoConf(TestNode node) => Path.Combine(node.DataDirectory, "postgresql.auto.conf");

    /// <summary>Commits more rows and stops the load. If the rows reach both standbys, the favorite is not ahead.</summary>
    private static async Task WriteLastRowsAsync(Scene scene, bool reachesOther)
    {
        await scene.Writer.MoreAsync(20);
        await scene.Writer.PauseAsync();
        await scene.Primary.ReceivedAsync(scene.Favorite);
        await scene.Primary.SuspendSenderAsync(scene.Favorite);
        if (reachesOther) await scene.Primary.ReceivedAsync(scene.Other);
    }

    /// <summary>Crashes the primary, and leaves the favorite with a gap in the WAL that it has confirmed.</summary>
    private static async Task LosePrimaryAsync(Scene scene, Gap gap, bool reachesOther)
    {
        await scene.Cluster.ShortenLeaseAsync();
        await scene.Cluster.CaughtUpAsync();
        if (gap == Gap.ReplacedSegment) await ReplaceSegmentAsync(scene, reachesOther);
        else await DamageWalAsync(scene, gap, reachesOther);
    }

    private static async Task ReplaceSegmentAsync(Scene scene, bool reachesOther)
    {
        (TestCluster cluster, TestNode primary, TestNode favorite, TestNode other, _) = scene;
        await SetRestoreCommandAsync(cluster, PartialRestore);
        await using var query = new BlockingQuery();
        await query.StartAsync(cluster, favorite);
        if (!reachesOther) await primary.SuspendSenderAsync(other);
        string segment = await ArchivePartialSegmentAsync(scene, favorite);
        await WriteLastRowsAsync(scene, reachesOther);

        // With this agent suspended there is no Raft quorum, so the election comes after the replacement.
        favorite.SignalAgent(ProcessControl.SigStop);
        primary.Crash();
        await Wait.UntilAsync("the end of the WAL receiver",
            async () => await favorite.TrySqlAsync("SELECT count(*) FROM pg_stat_wal_receiver") is 0L);
        await query.EndAsync();
        byte[] stale = await File.ReadAllBytesAsync(Path.Combine(ArchiveOf(favorite), segment + ".partial"));
        await Wait.UntilAsync($"restore_command to replace {segment}", () =>
        {
            try
            {
                return stale.AsSpan().SequenceEqual(File.ReadAllBytes(WalFile(favorite, segment)));
            }
            catch (FileNotFoundException)
            {
                // PostgreSQL removes the segment before it renames the restored file.
                return false;
            }
        });
        favorite.SignalAgent(ProcessControl.SigCont);
    }

    private static async Task DamageWalAsync(Scene scene, Gap gap, bool reachesOther)
    {
        (_, TestNode primary, TestNode favorite, TestNode other, Writer writer) = scene;
        await favorite.SqlAsync("SELECT pg_wal_replay_pause()::text");
        if (!reachesOther) await primary.SuspendSenderAsync(other);
        // The paused replay may have read ahead, so the gap is on a later page.
        await primary.SqlAsync("SELECT pg_logical_emit_message(true, 'padding', repeat('x', 100000))::text");
        await writer.MoreAsync(5);
        if (gap == Gap.DeletedSegment) await primary.SqlAsync("SELECT pg_switch_wal()::text");
        await writer.MoreAsync(5);
        const string Position = "pg_walfile_name_offset(pg_current_wal_flush_lsn())";
        string[] start = await primary.SqlAsync<string[]>($"SELECT ARRAY[file_name, file_offset::text] FROM {Position}");
        await writer.MoreAsync(20);
        if (gap == Gap.DeletedSegment) await primary.SqlAsync("SELECT pg_switch_wal()::text");
        await WriteLastRowsAsync(scene, reachesOther);

        if (gap == Gap.DeletedSegment)
        {
            File.Delete(WalFile(favorite, start[0]));
        }
        else
        {
            await using FileStream segment = File.OpenWrite(WalFile(favorite, start[0]));
            segment.Position = long.Parse(start[1], CultureInfo.InvariantCulture);
            await segment.WriteAsync(new byte[256]);
        }
        primary.Crash();
    }

    /// <summary>Archives the current segment as a <c>pg_receivewal</c> would that lags from now on.</summary>
    private static async Task<string> ArchivePartialSegmentAsync(Scene scene, params TestNode[] standbys)
    {
        await scene.Writer.MoreAsync(5);
        await scene.Writer.PauseAsync();
        string segment = await scene.Primary.SqlAsync<string>("SELECT pg_walfile_name(pg_current_wal_flush_lsn())");
        foreach (TestNode standby in standbys)
        {
            Directory.CreateDirectory(ArchiveOf(standby));
            File.Copy(WalFile(scene.Primary, segment), Path.Combine(ArchiveOf(standby), segment + ".partial"));
        }
        scene.Writer.Resume();
        return segment;
    }

    private static async Task SetRestoreCommandAsync(TestCluster cluster, string command)
    {
        await cluster.ConfigureAsync($$"""{"postgresql": {"recovery_conf": {"restore_command": "{{command}}"} } }""");
        TestNode primary = await cluster.PrimaryAsync();
        foreach (TestNode standby in cluster.DataNodes.Where(node => node != primary))
        {
            await Wait.UntilAsync($"the restore_command of {standby.Name}", async () =>
                await standby.TrySqlAsync("SHOW restore_command") is string shown
                && shown.Contains(command, StringComparison.Ordinal));
        }
    }

    /// <summary>Removes the causes of a gap, starts the former primary, and waits for a healthy cluster.</summary>
    private static async Task RecoverAsync(Scene scene)
    {
        TestCluster cluster = scene.Cluster;
        foreach (TestNode node in cluster.DataNodes) await TestCluster.RemoveAsync(ArchiveOf(node));
        await cluster.ConfigureAsync("""{"postgresql": {"recovery_conf": null}}""");
        await scene.Favorite.TrySqlAsync("SELECT pg_wal_replay_resume()::text WHERE pg_is_in_recovery()");
        scene.Primary.Start();
        await cluster.WholeAsync();
    }

    private static async Task AssertRowsLostAsync(TestNode primary, Writer writer) =>
        Assert.InRange(await primary.SqlAsync<long>("SELECT count(*) FROM written"), 1, writer.Acknowledged - 1);

    private static string LossOf(JsonNode change) => (string)change["loss"]!["kind"]!;

    private static string ArchiveOf(TestNode node) => Path.Combine(node.Directory, "archive");

    private static string WalFile(TestNode node, string segment) => Path.Combine(node.DataDirectory, "pg_wal", segment);
}
