using System.Globalization;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A member whose data went back in time never leads by itself. The tests share one cluster in strict synchronous mode.</summary>
public sealed class RevertedDataTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    /// <summary>A primary that is restarted must still hold its lease, or an ordinary failover would hide the case.</summary>
    private const int LongTtl = 120;
    private const int ShortTtl = 15;

    [Fact]
    public Task Primary_restored_from_a_snapshot_is_never_writable_and_rejoins() => RunAsync(async (cluster, writer) =>
    {
        TestNode old = await cluster.PrimaryAsync();
        NodeSnapshot snapshot = await NodeSnapshot.TakeAsync(old);
        await WriteAndReportAsync(cluster, writer);

        old.Crash();
        await snapshot.RestoreAsync();
        await RejoinsAsStandbyAsync(cluster, old, writer);
    });

    [Fact]
    public Task Primary_that_lost_its_last_wal_records_is_never_writable_and_rejoins() => RunAsync(async (cluster, writer) =>
    {
        TestNode old = await cluster.PrimaryAsync();
        // No later checkpoint may point into the lost WAL.
        await old.SqlAsync("CHECKPOINT");
        string[] end = (await old.SqlAsync<string>("SELECT file_name || ' ' || file_offset FROM pg_walfile_name_offset(pg_current_wal_flush_lsn())")).Split(' ');
        await WriteAndReportAsync(cluster, writer);

        old.Crash();
        await using (FileStream segment = File.OpenWrite(Path.Combine(old.DataDirectory, "pg_wal", end[0])))
        {
            long length = segment.Length;
            segment.SetLength(long.Parse(end[1], CultureInfo.InvariantCulture));
            segment.SetLength(length);
        }
        await RejoinsAsStandbyAsync(cluster, old, writer);
    });

    [Fact]
    public Task Primary_with_an_old_cold_copy_of_its_data_and_its_current_wal_is_never_writable_and_rejoins() => RunAsync(async (cluster, writer) =>
    {
        TestNode old = await cluster.PrimaryAsync();
        await StopInPauseAsync(cluster, old);
        NodeSnapshot snapshot = await NodeSnapshot.TakeAsync(old);
        await cluster.PauseAsync(false);
        await cluster.WholeAsync();
        await WriteAndReportAsync(cluster, writer);

        old.Crash();
        await snapshot.RestoreDataWithoutWalAsync();
        await RejoinsAsStandbyAsync(cluster, old, writer);
    });

    [Fact]
    public Task Standbys_keep_their_wal_when_a_reverted_primary_is_started_by_hand_in_pause() => RunAsync(async (cluster, writer) =>
    {
        TestNode old = await cluster.PrimaryAsync();
        NodeSnapshot snapshot = await NodeSnapshot.TakeAsync(old);
        await WriteAndReportAsync(cluster, writer);
        await StopInPauseAsync(cluster, old);

        // The agent looks at the directory in the middle of the copy, when it has the old control file and the new WAL.
        await snapshot.OverlayDataAsync("global");
        await cluster.SetTtlAsync(LongTtl + 1);
        await snapshot.OverlayDataAsync();
        foreach (TestNode standby in cluster.DataNodes.Where(node => node != old))
            await Wait.UntilAsync($"{standby.Name} to detach", async () => await standby.TrySqlAsync("SHOW primary_conninfo") is "");
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", old.DataDirectory, "-w", "start");
        await Wait.UntilAsync("commits to wait", async () => await old.TrySqlAsync("SHOW synchronous_standby_names") is string names
            && names.Contains("placeholder", StringComparison.Ordinal));
        // More WAL than the revert removed, so that the position alone no longer shows the revert.
        await old.SqlAsync("SET synchronous_commit = local; CREATE TABLE overwritten AS SELECT generate_series(1, 100000)");
        await cluster.PauseAsync(false);

        await cluster.OtherPrimaryAsync(old);
        writer.Resume();
        await writer.MoreAsync(5);
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Standby_with_an_old_copy_laid_over_newer_wal_files_is_not_elected() => RunAsync(async (cluster, writer) =>
    {
        (TestNode old, _, TestNode complete) = await LosePrimaryAndRevertStandbyAsync(cluster, writer, static snapshot => snapshot.OverlayDataAsync());

        await AcceptDataLossAsync(cluster, complete);
        writer.Resume();
        await writer.MoreAsync(5);
        old.Start();
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Reverted_synchronous_standby_is_not_elected_and_the_complete_standby_can_be_promoted() => RunAsync(async (cluster, writer) =>
    {
        (TestNode old, _, TestNode complete) = await LosePrimaryAndRevertStandbyAsync(cluster, writer);

        await AcceptDataLossAsync(cluster, complete);
        writer.Resume();
        await writer.MoreAsync(5);
        old.Start();
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Explain_reports_the_loss_when_the_reverted_standby_is_promoted() => RunAsync(async (cluster, writer) =>
    {
        (TestNode old, TestNode reverted, _) = await LosePrimaryAndRevertStandbyAsync(cluster, writer);

        await AcceptDataLossAsync(cluster, reverted);
        Assert.InRange(await reverted.SqlAsync<long>("SELECT count(*) FROM written"), 1, writer.Acknowledged - 1);
        Assert.Equal("Known", (string?)(await cluster.LastChangeAsync(reverted))["loss"]!["kind"]);
        old.Start();
        await cluster.WholeAsync();
    });

    [Fact]
    public Task Crashes_and_restarts_are_not_taken_for_a_revert() => RunAsync(async (cluster, writer) =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        string epoch = await cluster.EpochAsync();
        // A member that finds its data reverted draws a new incarnation.
        string[] incarnations = [.. cluster.DataNodes.Select(static node => node.Life)];

        foreach (TestNode node in cluster.Nodes) node.SignalAgent(ProcessControl.SigKill);
        foreach (TestNode node in cluster.Nodes) node.Crash();
        cluster.StartAll();
        await AssertUnchangedAsync();

        // After a switch the reported positions are at the end of a segment that is mostly empty.
        await writer.PauseAsync();
        await primary.SqlAsync("SELECT pg_switch_wal()");
        await cluster.ReportedAsync(await primary.SqlAsync<string>("SELECT pg_current_wal_flush_lsn()::text"));
        int postmaster = primary.PostmasterId();
        ProcessControl.Signal(postmaster, ProcessControl.SigKill);
        await Wait.UntilAsync("a new postmaster", () => ProcessControl.PostmasterOf(primary.DataDirectory) is { } id && id != postmaster);
        writer.Resume();
        await AssertUnchangedAsync();

        foreach (TestNode node in cluster.Nodes) node.KillAgent();
        cluster.StartAll();
        await AssertUnchangedAsync();
        await cluster.VerifyAsync(writer);

        async Task AssertUnchangedAsync()
        {
            await cluster.WholeAsync();
            await writer.MoreAsync(10);
            Assert.Equal(epoch, await cluster.EpochAsync());
            Assert.Equal(incarnations, cluster.DataNodes.Select(static node => node.Life));
        }
    });

    [Fact]
    public Task Remove_adopts_the_best_copy_when_every_member_lacks_the_last_promotion() => RunAsync(async (cluster, writer) =>
    {
        TestNode best = await cluster.ReplicaAsync();
        List<NodeSnapshot> snapshots = [];
        foreach (TestNode node in cluster.DataNodes.Where(node => node != best)) snapshots.Add(await NodeSnapshot.TakeAsync(node));
        await WriteAndReportAsync(cluster, writer);
        snapshots.Add(await NodeSnapshot.TakeAsync(best));
        TestNode old = await cluster.PrimaryAsync();
        await cluster.StrictStandbyAsync();
        ApiAnswer moved = await old.AskForSwitchoverAsync(null, Wait.Seconds);
        Assert.True(moved.Status == 200, moved.ToString());
        await cluster.WholeAsync();
        await cluster.PositionsReportedAsync();

        foreach (TestNode node in cluster.Nodes) node.Crash();
        foreach (NodeSnapshot snapshot in snapshots) await snapshot.RestoreDataAsync();
        cluster.StartAll();
        await cluster.LeaderlessAsync([.. cluster.DataNodes.Select(static node => $"failover --candidate {node.Name} --accept-data-loss")]);

        await using (PseudoTerminal remove = PseudoTerminal.Start(cluster.Root, new Dictionary<string, string>(),
            "remove", TestCluster.Scope, "-c", cluster.File, "-d", string.Join(',', cluster.Nodes.Select(static node => node.ApiUrl))))
        {
            await remove.AnswerAsync("cluster name to remove: ", TestCluster.Scope);
            await remove.AnswerAsync("\"Yes I am aware\": ", "Yes I am aware");
            Assert.Equal(0, await remove.EndAsync());
        }
        Assert.Same(best, await cluster.PrimaryAsync());
        await cluster.VerifyAsync(writer);
    });

    private Task RunAsync(Func<TestCluster, Writer, Task> scenario) => shared.RunAsync(async cluster =>
    {
        await cluster.SetTtlAsync(LongTtl);
        await cluster.StrictStandbyAsync();
        await using Writer writer = await Writer.StartAsync(cluster);
        await scenario(cluster, writer);
    });

    /// <summary>Commits more rows, pauses the writer, and waits until the Raft log has the new positions.</summary>
    private static async Task WriteAndReportAsync(TestCluster cluster, Writer writer)
    {
        await writer.MoreAsync(20);
        await writer.PauseAsync();
        await cluster.PositionsReportedAsync();
    }

    private static async Task StopInPauseAsync(TestCluster cluster, TestNode node)
    {
        await cluster.PauseAsync(true);
        ProcessControl.Signal(node.PostmasterId(), ProcessControl.SigInt);
        await Wait.UntilAsync("PostgreSQL to stop", () => node.PostgresProcesses.Count == 0);
    }

    private static async Task RejoinsAsStandbyAsync(TestCluster cluster, TestNode old, Writer writer)
    {
        await using var watch = new WritableWatch(old);
        old.Start();
        await Wait.UntilAsync("another primary", async () => watch.WasWritable || (await cluster.FindPrimaryAsync() is { } found && found != old));
        Assert.False(watch.WasWritable);
        writer.Resume();
        await writer.MoreAsync(5);
        await cluster.VerifyAsync(writer);
        Assert.False(watch.WasWritable);
        Assert.Equal("DataReverted", (string?)(await cluster.LastChangeAsync(await cluster.PrimaryAsync()))["cause"]);
    }

    private static async Task<(TestNode Old, TestNode Reverted, TestNode Complete)> LosePrimaryAndRevertStandbyAsync(
        TestCluster cluster, Writer writer, Func<NodeSnapshot, Task>? restore = null)
    {
        TestNode old = await cluster.PrimaryAsync();
        // The synchronous role can move while a standby is suspended, so both are copied.
        Dictionary<TestNode, NodeSnapshot> snapshots = [];
        await writer.PauseAsync();
        await cluster.CaughtUpAsync();
        foreach (TestNode node in cluster.DataNodes.Where(node => node != old)) snapshots[node] = await NodeSnapshot.TakeAsync(node);
        writer.Resume();
        await writer.MoreAsync(5);
        // The later WAL goes to a file that the snapshots do not have.
        string switched = await old.SqlAsync<string>("SELECT pg_switch_wal()::text");
        await cluster.SetTtlAsync(ShortTtl);
        TestNode reverted = await cluster.StrictStandbyAsync();
        await WriteAndReportAsync(cluster, writer);
        await Wait.UntilAsync("a lease renewal with the later WAL", async () =>
            await old.SqlAsync<bool>($"SELECT '{(await cluster.StateAsync())["lifecycle"]!["lease"]!["last_lsn"]}'::pg_lsn > '{switched}'"));

        old.Crash();
        reverted.Crash();
        await (restore?.Invoke(snapshots[reverted]) ?? snapshots[reverted].RestoreAsync());
        reverted.Start();
        await cluster.LeaderlessAsync("went back in time", $"failover --candidate {reverted.Name} --accept-data-loss");
        return (old, reverted, snapshots.Keys.Single(node => node != reverted));
    }

    private static async Task AcceptDataLossAsync(TestCluster cluster, TestNode candidate)
    {
        await cluster.ConfigureAsync($$"""{"ttl": {{LongTtl}}}""");
        Printed result = await cluster.CommandAsync("failover", "--candidate", candidate.Name, "--accept-data-loss", "--force");
        Assert.True(result.ExitCode == 0, result.Output + result.Error);
        Assert.Same(candidate, await cluster.PrimaryAsync());
    }
}
