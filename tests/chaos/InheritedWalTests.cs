using Patroni.Raft.ChaosTests.Cluster;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>The only member that can be elected has a disk full of its predecessor's unarchived WAL.</summary>
public sealed class InheritedWalTests : IAsyncLifetime
{
    private static readonly Series<bool> Predecessors = new("inherited-wal", [false, true], static isLost => isLost ? "lost" : "kept");
    private readonly SmallDiskCluster site = new();

    public static TheoryData<bool> Cases => [.. Predecessors.Chosen];

    private ChaosCluster Cluster => site.Cluster;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await site.DisposeAsync();

    [Theory]
    [Series(nameof(Predecessors))]
    [MemberData(nameof(Cases))]
    public Task Primary_returns_when_the_archive_is_repaired(bool predecessorIsLost) => Cluster.RunAsync(async () =>
    {
        await site.StartAsync();
        ChaosNode former = await Cluster.PrimaryAsync();
        site.BreakRepository();
        await WriteSegmentsAsync(upTo: 5);
        string inherited = await former.SqlAsync<string>("SELECT pg_walfile_name(pg_current_wal_lsn())");
        await WriteSegmentsAsync(upTo: 10);
        await site.CommandAsync("switchover", "--candidate", (await Cluster.SyncStandbyAsync()).Name, "--force");
        await Cluster.WholeAsync();
        ChaosNode last = await Cluster.PrimaryAsync();
        await last.SqlAsync("CHECKPOINT");
        ChaosNode[] standbys = [.. Cluster.Nodes.Except([last])];
        foreach (ChaosNode standby in standbys) await site.CommandAsync("fence", standby.Name, "--force");
        last.DataDisk.Fill(leaveMegabytes: 4);
        await site.WriteUntilAsync("the primary to give up its lease", async () =>
            await site.HasProblemAsync(last, "disk.trouble")
            && (await former.GetAsync("/state")).Json is { } state && state["leader"] is null);
        if (predecessorIsLost) former.KillAll();
        string segment = Path.Combine(last.DataDirectory, "pg_wal/pgsql_tmp.unarchived-wal", inherited);
        Assert.True(File.Exists(segment));

        site.RepairRepository();

        await RemovesWithoutOtherSpaceAsync(last, segment);
        await Wait.UntilAsync("the primary to return", last.IsPrimaryAsync);
        Assert.Empty(site.Acknowledged.Except(await last.SqlAsync<long[]>("SELECT array_agg(id) FROM written")));
        int end = await last.SqlAsync<int>("SELECT div(pg_switch_wal() - '0/1', 16 << 20)::int");
        await Wait.UntilAsync("an archive without a gap", () => site.ArchivedSegments() is [var first, ..] archived
            && !Enumerable.Range(first, end - first + 1).Except(archived).Any());
        await site.UntilAsync("the predecessor's agent", () => former.PassesAsync("/liveness"));
        foreach (ChaosNode standby in standbys) await site.CommandAsync("unfence", standby.Name);
        await Cluster.WholeAsync();
    });

    /// <summary>Meanwhile takes all space that becomes free, because the member's own WAL might just suffice.</summary>
    private static async Task RemovesWithoutOtherSpaceAsync(ChaosNode node, string segment)
    {
        long ballastBytes = new FileInfo(node.DataDisk.Ballast).Length;
        await Wait.UntilAsync("the removal of the inherited WAL", () =>
        {
            // An agent that cannot write its Raft log exits.
            node.Start();
            node.DataDisk.Fill(leaveMegabytes: 4);
            return !File.Exists(segment);
        });
        await using FileStream ballast = File.OpenWrite(node.DataDisk.Ballast);
        ballast.SetLength(ballastBytes);
    }

    private Task WriteSegmentsAsync(int upTo) =>
        site.WriteUntilAsync("unarchived WAL", () => Task.FromResult(site.Acknowledged.Count >= upTo));
}
