using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The data directory of a stopped primary is started in a new scope that has <c>bootstrap.dcs.standby_cluster</c>.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class FormerPrimaryAsStandbyTests(SharedCluster shared)
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task Former_primary_is_never_writable_and_streams_from_the_remote_primary(bool keepsDynamicConfiguration) => shared.RunAsync(async first =>
    {
        await using var second = new TestCluster(SecondSite.Options(SecondSite.Behind(first), nodes: 1));
        second.Document["bootstrap"]!["dcs"]!["ttl"] = 30;
        second.WriteFile();
        TestNode old = await first.PrimaryAsync(), node = second.Nodes[0];
        old.SignalAgent(ProcessControl.SigTerm);
        Assert.Equal(0, await old.AgentExitAsync());
        Directory.CreateDirectory(node.Directory);
        await Shell.MustAsync("cp", "-a", old.DataDirectory, node.DataDirectory);
        string dynamic = Path.Combine(node.DataDirectory, "patroni.dynamic.json"), marker = Path.Combine(node.DataDirectory, "removed-by-a-rewind");
        Assert.True(File.Exists(dynamic));
        if (!keepsDynamicConfiguration) File.Delete(dynamic);
        // Even a start as a primary that is too short for a client to notice writes WAL, which only a rewind removes.
        await File.WriteAllTextAsync(marker, "");
        await first.OtherPrimaryAsync(old);
        old.Start();

        await second.RunAsync(async () =>
        {
            await using var watch = new WritableWatch(node);
            node.Start();
            await Wait.UntilAsync("the former primary to stream",
                async () => watch.WasWritable || await node.TrySqlAsync("SELECT status FROM pg_stat_wal_receiver") is "streaming");
            Assert.False(watch.WasWritable);
            await second.StandbyLeaderAsync();
            await second.ReceivesAsync(first);
            Assert.False(watch.WasWritable);
            Assert.True(File.Exists(marker));
        });
        await first.WholeAsync();
    });
}
