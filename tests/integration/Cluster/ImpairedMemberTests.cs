using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A setting makes a member useless to applications, or to the agent, and then the primary is lost.</summary>
public sealed class ImpairedMemberTests
{
    [Fact]
    public Task Read_only_standby_loses_and_a_broken_library_restarts_nothing() => TestCluster.RunAsync(new(), async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        TestNode[] standbys = [.. cluster.DataNodes.Except([primary]).OrderBy(static node => node.Name)];
        (TestNode readOnly, TestNode healthy) = (standbys[0], standbys[1]);
        await readOnly.SqlAsync("ALTER SYSTEM SET default_transaction_read_only = on");
        await primary.SqlAsync("CREATE TABLE kept (id int)");
        await cluster.CaughtUpAsync();
        int[] postmasters = [.. standbys.Select(static node => node.PostmasterId())];

        await primary.SqlAsync("ALTER ROLE postgres SET session_preload_libraries = 'a,b'");
        foreach (TestNode node in standbys) await GatedArchive.ReportsAsync(node, "postgres.refuses-agent");
        await Wait.UntilAsync("the Raft log to have the problem", async () =>
            (await healthy.GetAsync("/cluster")).Body.Contains("config.read-only", StringComparison.Ordinal));
        await Wait.UntilAsync("equal WAL positions", async () =>
            (await Task.WhenAll(cluster.DataNodes.Select(PositionAsync))).Distinct().Count() == 1);
        primary.Crash();
        await Wait.UntilAsync("the healthy standby to take over", healthy.IsPrimaryAsync);
        Assert.Equal(postmasters, standbys.Select(static node => node.PostmasterId()));

        await Wait.UntilAsync("the switchover to the read-only member", async () =>
            (await cluster.CommandAsync("switchover", "--force", "--candidate", readOnly.Name)).ExitCode == 0);
        await Wait.UntilAsync("the advice", async () => (await cluster.CommandAsync("check", "cluster_conditions")) is { ExitCode: 2 } check
            && check.Output.Contains($"switchover --candidate {healthy.Name}", StringComparison.Ordinal));
    });

    private static async Task<long?> PositionAsync(TestNode node) =>
        (await node.GetAsync("/patroni")).Json?["xlog"] is { } wal ? (long?)(wal["location"] ?? wal["received_location"]) : null;
}
