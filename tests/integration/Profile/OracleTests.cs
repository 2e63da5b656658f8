using System.Diagnostics;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Profile;

/// <summary>Each check of the profile's oracle fails on real damage. One cluster serves all, because its setup is long.</summary>
public sealed class OracleTests
{
    [Fact]
    public async Task Oracle_accepts_a_healthy_profile_and_finds_each_kind_of_damage()
    {
        await using var cluster = new TestCluster(new() { DataNodes = ProductionProfile.NodeCount });
        await using var profile = new ProductionProfile(cluster, new() { Dynamic = ProfileOptions.LongTimeouts });
        await cluster.RunAsync(async () =>
        {
            await profile.StartAsync();
            var disruptions = new DisruptionCheck(profile);
            await SlownessTakesEffectAsync(profile);
            Assert.Empty(await ProfileOracle.JudgeAsync(profile));
            Assert.Empty(disruptions.Judge(Requested.Nothing));

            await KillArchiveCommandAsync(profile);
            Expect(disruptions.Judge(Requested.Nothing), Violation.KilledArchiveCommand);

            HarnessNode primary = await profile.PrimaryAsync();
            await RemoveSegmentFromArchiveAsync(profile, primary);
            await HideRowFromConsumerAsync(primary);
            await primary.SqlAsync($"DELETE FROM written WHERE id = {profile.Writer.AcknowledgedRows.First()}");
            await LoseWritesOnReplicaAsync(profile, primary);
            Expect(await ProfileOracle.JudgeAsync(profile), Violation.LostCommit, Violation.IncompleteRestore,
                Violation.CorruptStandby, Violation.DifferentContents, Violation.UnreportedFeedGap);
            Expect(disruptions.Judge(Requested.Nothing), Violation.Kill, Violation.Restart);

            await RecloneAsync(profile, cluster[profile.ReadReplica.Name]);
            await new PlannedChanges(profile, new(1), static _ => { }).MakeAsync(PlannedChange.Switchover);
            Assert.Superset(new HashSet<Violation> { Violation.ReplacedData, Violation.Failover },
                disruptions.Judge(Requested.Nothing).Select(static finding => finding.Violation).ToHashSet());
        });
    }

    [Theory]
    [InlineData(150, "feed", false, new long[] { 3, 6 })]
    [InlineData(350, "feed", false, new long[] { 6 })]
    [InlineData(350, "other", false, new long[] { 3, 6 })]
    [InlineData(550, "feed", false, new long[] { 3 })]
    [InlineData(150, "feed", true, new long[] { 3 })]
    public void Report_covers_only_its_own_gap(long reportedAt, string slot, bool isLossReported, long[] unreported)
    {
        static RecordedEvent Election(long at) => new(0, at, new JsonObject { ["type"] = "leader_elected" });
        RecordedEvent report = new(0, reportedAt, new JsonObject { ["type"] = "slot_ended", ["slot"] = slot });
        (long, long)[] rows = [(1, 110), (2, 210), (3, 290), (4, 310), (5, 410), (6, 510), (7, 610)];
        Assert.Equal(unreported,
            FeedCheck.UnreportedGaps(rows, [1, 2, 5], [Election(200), Election(300), Election(400), report], isLossReported));
    }

    private static void Expect(List<OracleFinding> findings, params Violation[] expected) => Assert.True(
        findings.Select(static finding => finding.Violation).ToHashSet().SetEquals(expected),
        $"expected {string.Join(", ", expected)}, but found:\n{string.Join('\n', findings)}");

    /// <summary>Only lower bounds are asserted, because a busy machine makes nothing faster.</summary>
    private static async Task SlownessTakesEffectAsync(ProductionProfile profile)
    {
        HarnessNode primary = await profile.PrimaryAsync();
        async Task TakesASecondAsync(Slowness slowness, params Func<Task>[] steps)
        {
            await profile.SlowDownAsync(slowness);
            var watch = Stopwatch.StartNew();
            foreach (Func<Task> step in steps) await step();
            Assert.True(watch.Elapsed >= TimeSpan.FromSeconds(1), $"only {watch.Elapsed} with {slowness}");
        }
        await TakesASecondAsync(Slowness.None, profile.DirtyPagesAsync,
            () => ReplicaCheck.CatchUpAsync(primary, [profile.ReadReplica], Wait.Seconds));
        await TakesASecondAsync(new(Checkpoint: 2), profile.DirtyPagesAsync, () => primary.SqlAsync("CHECKPOINT"));
        await TakesASecondAsync(new(Restore: 1), () => Shell.RunAsync("env", [.. primary.Prefix, "sh", "-c", profile.Archive.RestoreCommand]));
        await TakesASecondAsync(new(Login: 1), () => primary.SqlAsync("SELECT 1"));
    }

    private static async Task KillArchiveCommandAsync(ProductionProfile profile)
    {
        await profile.SlowDownAsync(new(Archive: 600));
        await profile.SwitchWalAsync(1);
        List<int> sleeps = [];
        await Wait.UntilAsync("a slow archive_command", () => (sleeps = ProcessControl.Where(id =>
            File.ReadAllText($"/proc/{id}/cmdline") == "sleep\0" + "600\0" && profile.Nodes[0].PostgresProcesses.Contains(id))).Count > 0);
        IReadOnlyList<int> calls = profile.Archive.RunningCalls;
        await profile.SlowDownAsync(Slowness.None);
        ProcessControl.Signal(sleeps[0], ProcessControl.SigKill);
        await Wait.UntilAsync("the call to end", () => !profile.Archive.RunningCalls.Intersect(calls).Any());
    }

    private static async Task RemoveSegmentFromArchiveAsync(ProductionProfile profile, HarnessNode primary)
    {
        await profile.Writer.MoreAsync(5);
        string segment = await primary.SqlAsync<string>("SELECT pg_walfile_name(pg_switch_wal())");
        await Wait.UntilAsync($"{segment} to be archived",
            async () => await primary.TrySqlAsync($"SELECT last_archived_wal >= '{segment}' FROM pg_stat_archiver") is true);
        File.Delete(Directory.GetFiles(profile.Archive.Repository, segment + "-*", SearchOption.AllDirectories).Single());
    }

    /// <summary>The consumer ignores the change, because the table has another name at that time.</summary>
    private static Task<object?> HideRowFromConsumerAsync(HarnessNode primary) => primary.SqlAsync(
        "ALTER TABLE written RENAME TO hidden; INSERT INTO hidden VALUES (0); ALTER TABLE hidden RENAME TO written");

    /// <summary>
    /// One index and one table of the replica return to an older state, and the replica crashes. All checksums stay
    /// valid, and only <c>--heapallindexed</c> notices the index.
    /// </summary>
    private static async Task LoseWritesOnReplicaAsync(ProductionProfile profile, HarnessNode primary)
    {
        HarnessNode replica = profile.ReadReplica;
        async Task WriteAsync(string sql)
        {
            await primary.SqlAsync(sql);
            await primary.SqlAsync("CHECKPOINT");
            await ReplicaCheck.CatchUpAsync(primary, [replica], Wait.Seconds);
            await replica.SqlAsync("CHECKPOINT");
        }
        await WriteAsync("CREATE TABLE indexed (id int PRIMARY KEY); INSERT INTO indexed VALUES (1); CREATE TABLE plain AS SELECT 1 AS id");
        string[] files = await primary.SqlAsync<string[]>("SELECT ARRAY[pg_relation_filepath('indexed_pkey'), pg_relation_filepath('plain')]");
        Dictionary<string, byte[]> older = files.Select(file => Path.Combine(replica.DataDirectory, file))
            .ToDictionary(static file => file, File.ReadAllBytes);
        // Setting the hint bits later would send images of the pages, which repair them.
        await primary.SqlAsync("INSERT INTO indexed VALUES (2); UPDATE plain SET id = 2");
        await WriteAsync("VACUUM FREEZE indexed, plain");
        foreach ((string file, byte[] content) in older) await File.WriteAllBytesAsync(file, content);
        DateTime started = await replica.SqlAsync<DateTime>("SELECT pg_postmaster_start_time()");
        ProcessControl.Signal(replica.PostmasterId(), ProcessControl.SigQuit);
        await Wait.UntilAsync("the replica to restart",
            async () => await replica.TrySqlAsync("SELECT pg_postmaster_start_time()") as DateTime? > started);
    }

    private static async Task RecloneAsync(ProductionProfile profile, TestNode node)
    {
        string life = node.Life;
        Printed printed = await Product.RunAsync(profile.Cluster.Root,
            ["reinit", ProductionProfile.Scope, node.Name, "--force", "--wait", "-c", node.ClusterFile], profile.Deadline);
        Assert.True(printed.ExitCode == 0, printed.ToString());
        await profile.SettleAsync();
        Assert.NotEqual(life, node.Life);
    }
}
