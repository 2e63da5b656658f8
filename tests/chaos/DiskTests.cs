using Patroni.Raft.Agent.Instance;
using Patroni.Raft.ChaosTests.Clients;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.StateMachine.Slots;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>One cluster for all scenarios; each begins and ends with a whole one.</summary>
public sealed class DiskCluster : IAsyncLifetime
{
    private ChaosCluster? cluster;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        if (cluster is not null) await cluster.DisposeAsync();
    }

    internal async Task RunAsync(Func<ChaosCluster, Task> scenario)
    {
        try
        {
            if (cluster is null)
            {
                cluster = new(new() { Ttl = 12, LoopWait = 2, RetryTimeout = 4, Synchronous = true, WalLevel = "logical" });
                await cluster.FormAsync();
            }
            await cluster.RunAsync(async () =>
            {
                await cluster.WholeAsync();
                await scenario(cluster);
                await cluster.WholeAsync();
            });
        }
        catch
        {
            // What a failed scenario leaves behind says nothing of the next one.
            if (cluster is not null) await cluster.DisposeAsync();
            cluster = null;
            throw;
        }
    }
}

/// <summary>
/// Full and hung disks, real ones of a few megabytes. A pipe that nobody reads, in the place of the probe's file, is a write that does not end.
/// </summary>
public sealed class DiskTests(DiskCluster shared) : IClassFixture<DiskCluster>
{
    [Fact]
    public Task A_full_data_disk_moves_the_primary_and_loses_nothing() => shared.RunAsync(async cluster =>
    {
        ChaosNode old = await cluster.PrimaryAsync();
        await using Workload workload = await Workload.StartAsync(cluster.DataNodes, 1);
        // Not to the last byte: a write probe that only waited for ENOSPC would find it after PostgreSQL did.
        // The space that the agent frees is taken again.
        await Wait.UntilAsync("another primary", async () =>
        {
            old.DataDisk.Fill(leaveMegabytes: 12);
            return await cluster.FindPrimaryAsync() is { } found && found != old;
        });
        await ToldAsync(old, "the disk of the data directory is full");
        await Wait.UntilAsync("the history to tell of it",
            async () => (await (await cluster.PrimaryAsync()).GetAsync("/events")).Body.Contains("the disk of the data directory is full"));
        old.DataDisk.Free();
        await HealthyAsync(cluster, old);
        await workload.MoreAsync(20);
        Verdict verdict = Checker.Judge(await workload.EndAsync());
        Assert.Empty(verdict.Anomalies);
    });

    [Fact]
    public Task A_full_data_disk_of_a_replica_leaves_the_primary_alone() => shared.RunAsync(async cluster =>
    {
        ChaosNode primary = await cluster.PrimaryAsync();
        ChaosNode replica = cluster.Nodes.First(node => node != primary);
        string epoch = await primary.EpochAsync();
        await Wait.UntilAsync("the disk to stay full", () =>
        {
            replica.DataDisk.Fill();
            return replica.HasProblemAsync("disk.trouble");
        });
        await ToldAsync(replica, "the disk of the data directory is full");
        // More than a segment, so that the replica fails to store it.
        await primary.SqlAsync<int>(
            "SET synchronous_commit = local; CREATE TABLE filler AS SELECT repeat(md5(i::text), 20) FROM generate_series(1, 40000) i; DROP TABLE filler; "
                + "SELECT 1");
        await Wait.UntilAsync($"{primary.Name} to say that it is primary", primary.IsPrimaryAsync);
        Assert.Equal(epoch, await primary.EpochAsync());
        replica.DataDisk.Free();
        await HealthyAsync(cluster, replica);
    });

    /// <summary>
    /// A replica is away, and a change feed has ended: what the primary keeps for them would fill its disk. The consumers that go on reading lose nothing by
    /// what is done about it.
    /// </summary>
    [Fact]
    public Task Who_is_away_does_not_fill_the_primarys_disk() => shared.RunAsync(async cluster =>
    {
        ChaosNode primary = await cluster.PrimaryAsync();
        ChaosNode replica = cluster.Nodes.First(node => node != primary);
        string epoch = await primary.EpochAsync();
        await using var consumers = await SlotConsumers.StartAsync(cluster, primary);
        replica.KillAll();
        // For a moment there is none: the agent replaces a slot for which vacuum would wait.
        string Of(string bytes, long none) =>
            $"SELECT coalesce((SELECT ({bytes})::bigint FROM pg_replication_slots WHERE slot_name = '{replica.Name}'), {none})";
        string restart = Of("restart_lsn - '0/0'", 0), kept = Of("pg_current_wal_lsn() - restart_lsn", long.MaxValue);
        long from = await primary.SqlAsync<long>(restart);
        await consumers.WriteAsync(megabytes: 160);
        primary.DataDisk.Fill(leaveMegabytes: 24);
        // It may have been given up while that was written, for what it kept by then: the rule is what holds, not how much is left.
        long Left() => new DriveInfo(primary.DataDisk.Path).AvailableFreeSpace;
        await Wait.UntilAsync("the slot of the feed that ended to be dropped", async () =>
        {
            long before = Left();
            if (await primary.SqlAsync<long>($"SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{SlotConsumers.Ended}'") == 0) return true;
            // The agent also frees other WAL. That space is taken again, but none that the drop may have freed since the query.
            if (before > 32L << 20) primary.DataDisk.Fill(leaveMegabytes: 24 + (int)(Math.Max(0, Left() - before) >> 20));
            return false;
        });
        await Wait.UntilAsync("the slot to be given up", async () =>
            await primary.SqlAsync<long>(restart) > from && await primary.SqlAsync<long>(kept) / SlotRules.KeptTimesFree <= Left());
        await Wait.UntilAsync("the disk not to be full", () => Left() > 24L << 20);
        await consumers.HaveEverythingAsync();
        Assert.Equal(epoch, await primary.EpochAsync());
        primary.DataDisk.Free();
        replica.Start();
        await Wait.UntilAsync("a reinitialization",
            async () =>
                (await Rest.SendAsync(HttpMethod.Post, replica.ApiUrl + "/reinitialize",
                    new System.Text.Json.Nodes.JsonObject { ["force"] = true })).Status == 200);
    });

    [Fact]
    public Task A_hung_data_disk_fences_the_primary_and_another_takes_over() => shared.RunAsync(async cluster =>
    {
        ChaosNode old = await cluster.PrimaryAsync();
        using (new HungFile(Path.Combine(old.DataDirectory, "pg_wal", DiskProbe.FileName)))
        {
            await cluster.OtherPrimaryAsync(old);
            await ToldAsync(old, "the disk of the data directory hangs");
        }
        await HealthyAsync(cluster, old);
    });

    [Fact]
    public Task A_hung_tablespace_fences_the_primary_and_another_takes_over() => shared.RunAsync(async cluster =>
    {
        ChaosNode old = await cluster.PrimaryAsync();
        // Only the link, because the nodes of one host cannot share a location.
        string location = Directory.CreateDirectory(Path.Combine(old.Directory, "tablespace")).FullName;
        string link = Path.Combine(old.DataDirectory, "pg_tblspc", "99999");
        using (new HungFile(Path.Combine(location, DiskProbe.FileName)))
        {
            File.CreateSymbolicLink(link, location);
            await cluster.OtherPrimaryAsync(old);
            File.Delete(link);
        }
        await HealthyAsync(cluster, old);
    });

    [Fact]
    public Task A_hung_raft_disk_of_the_raft_leader_does_not_hold_up_the_group() => shared.RunAsync(async cluster =>
    {
        ChaosNode old = await cluster.RaftLeaderAsync();
        using (new HungFile(Path.Combine(old.RaftDirectory, DiskProbe.FileName)))
        {
            await Wait.UntilAsync($"the agent of {old.Name} to end", () => !old.AgentRuns);
            await Wait.UntilAsync("another Raft leader", async () => await cluster.FindRaftLeaderAsync() is { } other && other != old);
            await cluster.PrimaryAsync();
        }
        old.Start();
        await HealthyAsync(cluster, old);
    });

    [Fact]
    public Task A_full_raft_disk_of_the_primary_moves_it() => shared.RunAsync(async cluster =>
    {
        ChaosNode old = await cluster.PrimaryAsync();
        old.RaftDisk.Fill();
        await cluster.OtherPrimaryAsync(old);
        old.RaftDisk.Free();
        old.Start();
        await HealthyAsync(cluster, old);
    });

    private static Task ToldAsync(ChaosNode node, string reason) => Wait.UntilAsync($"{node.Name} to tell of its disk", async () =>
        ((string?)(await node.GetAsync("/patroni")).Json?["raft"]?["disk_trouble"])?.Contains(reason) == true
        && ((string?)(await node.GetAsync("/patroni")).Json?["raft"]?["note"])?.Contains(reason) == true);

    private static Task HealthyAsync(ChaosCluster cluster, ChaosNode node) => Wait.UntilAsync($"{node.Name} to be well again", async () =>
    {
        node.Start();
        return await node.GetAsync("/patroni") is { Json: { } status } && status["raft"]?["disk_trouble"] is null && await cluster.IsWholeAsync();
    });
}
