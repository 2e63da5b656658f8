using System.Diagnostics;
using Patroni.Raft.ChaosTests.Cluster;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>A production cluster recovers from full disks when the cause is repaired. No repair frees space by hand.</summary>
public sealed class FullDiskTests : IAsyncLifetime
{
    private readonly SmallDiskCluster site = new();
    private readonly Report report = new();

    private ChaosCluster Cluster => site.Cluster;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await site.DisposeAsync();

    [Fact]
    public Task All_nodes_stream_again_when_the_cause_is_repaired() => Cluster.RunAsync(async () =>
    {
        await site.StartAsync();
        await FailingArchiveAsync();
        await ForgottenSlotAsync();
        await DiscardedWalAsync();
        await TemporaryFilesAsync();
        await CatchingUpAsync();
    });

    private async Task FailingArchiveAsync()
    {
        site.BreakRepository();
        await site.WriteUntilAsync("the early warning", () => site.HasProblemAsync(Cluster[1], "disk.low"));
        Assert.Contains("patroni_raft_disk_free_bytes{", (await Cluster[1].GetAsync("/metrics")).Body);
        await site.WriteUntilAsync("full disks to stop the writes", async () => (await Cluster.WhereAsync(IsFullAsync)).Length is var full
            && (full == 3 || (full == 2 && (await Cluster.FindPrimaryAsync() is not { } primary
                || await site.HasProblemAsync(primary, "sync.blocked")))));
        await site.UntilAsync("no full node to pass /replica without streaming", async () => await Cluster.WhereAsync(async node =>
            await IsFullAsync(node) && await node.PassesAsync("/replica") && !await node.StreamsAsync()) is []);
        site.RepairRepository();
        await RecoversAsync("failing archive");
        await site.UntilAsync("the backlog to be archived", async () => await UnarchivedAsync() is ["current"]);
        int[] archived = site.ArchivedSegments();
        Assert.Equal(Enumerable.Range(archived[0], archived.Length), archived);
    }

    private async Task ForgottenSlotAsync()
    {
        ChaosNode primary = await Cluster.PrimaryAsync();
        await primary.SqlAsync("SELECT 1 FROM pg_create_logical_replication_slot('forgotten', 'test_decoding')");
        await FillAsync(primary, "slot forgotten");
        await site.UntilAsync("the stopped node to list the slot", async () => await site.HasProblemAsync(primary, "disk.wait")
            && (await primary.GetAsync("/slots")).Body.Contains("forgotten", StringComparison.Ordinal));
        await site.CommandAsync("slots", "--drop", "forgotten", "--force");
        await RecoversAsync("forgotten slot");
    }

    private async Task DiscardedWalAsync()
    {
        ChaosNode primary = await Cluster.PrimaryAsync();
        site.BreakRepository();
        await FillAsync(primary, "archive --discard");
        await Cluster.OtherPrimaryAsync(primary);
        await site.CommandAsync("archive", "--discard", "--force");
        await RecoversAsync("discarded WAL");
        Assert.Contains("gap", await UnarchivedAsync());
        site.RepairRepository();
    }

    /// <summary>A crash leaves the temporary files of a query behind, and not one byte is free for the agent.</summary>
    private async Task TemporaryFilesAsync()
    {
        ChaosNode node = await Cluster.ReplicaAsync();
        node.KillAll();
        node.DataDisk.Fill();
        File.Move(node.DataDisk.Ballast, Path.Combine(Directory.CreateDirectory($"{node.DataDirectory}/base/pgsql_tmp").FullName, "pgsql_tmp4711.0"));
        await RecoversAsync("temporary files");
    }

    /// <summary>
    /// A standby restores WAL from the archive faster than it makes restartpoints. The download that fails takes the
    /// last bytes, which every login and every restartpoint needs.
    /// </summary>
    private async Task CatchingUpAsync()
    {
        foreach (ChaosNode any in Cluster.Nodes) any.DataDisk.Free();
        (ChaosNode primary, ChaosNode node) = (await Cluster.PrimaryAsync(), await Cluster.ReplicaAsync());
        await Wait.UntilAsync($"{node.Name} to use the archive",
            () => node.SqlAsync<bool>("SELECT current_setting('restore_command') <> ''"));
        await node.SqlAsync<object>("CHECKPOINT");
        // A restored segment that replaces a recycled one takes no space.
        string current = await primary.SqlAsync<string>("SELECT pg_walfile_name(pg_current_wal_lsn())");
        long recycled = await node.SqlAsync<long>(
            $"SELECT count(*) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{{24}}$' AND name COLLATE \"C\" > '{current}'");
        node.Freeze();
        await primary.SqlAsync<object>(
            $"SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE application_name = '{node.Name}'");
        for (int segment = 0; segment < recycled + 14; segment++)
            await primary.SqlAsync<object>("SELECT pg_switch_wal(); CHECKPOINT");
        // With this row, a report from before the freeze cannot pass for a recovery.
        int rows = site.Acknowledged.Count;
        await site.WriteUntilAsync("a further row", () => Task.FromResult(site.Acknowledged.Count > rows));
        await Wait.UntilAsync("the WAL to be archived", () => primary.SqlAsync<bool>(
            "SELECT count(*) = 0 FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'"));
        node.DataDisk.Fill(leaveMegabytes: 120);
        // The agent stays frozen, because it would often request a restartpoint just in time.
        foreach (int process in node.PostgresProcesses) ProcessControl.Signal(process, ProcessControl.SigCont);
        await Wait.UntilAsync("the download to take the last bytes",
            () => Task.FromResult(new DriveInfo(node.DataDisk.Path).AvailableFreeSpace == 0));
        node.Thaw();
        await RecoversAsync("catching up");
    }

    private async Task FillAsync(ChaosNode node, string cause)
    {
        foreach (ChaosNode any in Cluster.Nodes) any.DataDisk.Free();
        node.DataDisk.Fill(leaveMegabytes: 160);
        await site.WriteUntilAsync($"{node.Name} to be full", () => IsFullAsync(node));
        await site.UntilAsync($"a warning with '{cause}'", async () => (await node.GetAsync("/patroni")).Json?["raft"]?["problems"]?.AsArray()
            .Any(problem => (string?)problem!["code"] == "disk.low" && problem["message"]!.ToString().Contains(cause, StringComparison.Ordinal)) == true);
    }

    private async Task RecoversAsync(string cause)
    {
        var watch = Stopwatch.StartNew();
        await site.UntilAsync($"all nodes to stream ({cause})", async () => await Cluster.WhereAsync(IsFullAsync) is [] && await Cluster.IsWholeAsync());
        report.Say($"{cause}: all nodes stream after {watch.Elapsed.TotalSeconds:F0} s");
        SpeedLimit.Check($"the recovery ({cause})", watch.ElapsedMilliseconds, 60_000, busyLimit: 100_000);
        foreach (ChaosNode node in Cluster.Nodes)
        {
            await site.UntilAsync($"{node.Name} to have all acknowledged rows", async () =>
                await node.TrySqlAsync("SELECT array_agg(id) FROM written") is long[] rows && !site.Acknowledged.Except(rows).Any());
        }
    }

    private async Task<string[]> UnarchivedAsync() =>
        [.. ((await Cluster[1].GetAsync("/archive")).Json?["unarchived"]?.AsArray() ?? []).Select(static wal => (string)wal!["state"]!)];

    private Task<bool> IsFullAsync(ChaosNode node) => site.HasProblemAsync(node, "disk.trouble");
}
