using System.Text.Json.Nodes;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The stall timeout decides when a primary with a hung disk is replaced.</summary>
public sealed class FrozenDiskTests
{
    [Fact]
    public Task Hung_disk_is_tolerated_until_the_stall_timeout() => TestCluster.RunAsync(new() { DataNodes = 2, Ttl = 15, RetryTimeout = 5 }, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        int postmaster = primary.PostmasterId();
        await cluster.PatchConfigAsync(new JsonObject { ["primary_stall_timeout"] = 600 });
        using var frozen = new HungFile(Path.Combine(primary.DataDirectory, "pg_wal", DiskProbe.FileName));
        await Wait.UntilAsync("the problem", async () => (await primary.GetAsync("/cluster")).Body.Contains("disk.trouble", StringComparison.Ordinal));
        await primary.SqlAsync("CREATE TABLE written ()");
        await cluster.CaughtUpAsync();
        Assert.Contains(postmaster, primary.PostgresProcesses);

        await cluster.PatchConfigAsync(new JsonObject { ["primary_stall_timeout"] = 10 });
        await cluster.OtherPrimaryAsync(primary);
    });
}
