using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A switchover lets a long checkpoint and silent scripts finish.</summary>
public sealed class SlowWorkTests
{
    private static readonly ClusterOptions ShortLimits = new()
    {
        DataNodes = 2,
        Witness = true,
        Dynamic = """
            { "ttl": 15, "loop_wait": 1, "retry_timeout": 5,
              "postgresql": { "pg_ctl_timeout": 10,
                              "parameters": { "shared_buffers": "32MB", "bgwriter_lru_maxpages": 0, "allow_in_place_tablespaces": "on" } } }
            """,
    };

    /// <summary>The checkpoint writes 350 pages at 100 ms each, which outlasts <c>pg_ctl_timeout</c> and the REST API's response.</summary>
    [Fact]
    public async Task Clients_commit_during_a_long_checkpoint_and_the_primary_stops_cleanly()
    {
        await using TestCluster cluster = new(ShortLimits);
        SlowCalls slow = await SlowCalls.InstallAsync(cluster);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync(), candidate = await cluster.ReplicaAsync();
            await primary.SqlAsync("CREATE TABLESPACE slow LOCATION ''");
            await primary.SqlAsync("CREATE TABLE dirty (n int) TABLESPACE slow; INSERT INTO dirty SELECT generate_series(1, 350 * 226)");
            await cluster.CaughtUpAsync();
            slow.DelayTablespaceCheckpoints(100);

            Task<Printed> switchover = cluster.CommandAsync("switchover", TestCluster.Scope, "--candidate", candidate.Name, "--force");
            await Wait.UntilAsync("the progress of the checkpoint", async () =>
                (await candidate.GetAsync("/cluster")).Body.Contains("2 MB written", StringComparison.Ordinal));
            await primary.SqlAsync("CREATE TABLE late ()");

            Assert.Equal(0, (await switchover).ExitCode);
            slow.DelayTablespaceCheckpoints(0);
            await candidate.SqlAsync("INSERT INTO late DEFAULT VALUES");
            await cluster.WholeAsync();
        });
    }

    [Theory]
    [InlineData("before_stop", 33)]
    [InlineData("pre_promote", 20)]
    public async Task A_script_may_wait_silently(string hook, int seconds)
    {
        await using TestCluster cluster = new(ShortLimits);
        string armed = Path.Combine(cluster.Root, "armed"), finished = Path.Combine(cluster.Root, "finished");
        foreach (TestNode node in cluster.DataNodes)
            cluster.Document["nodes"]![node.Name]!["postgresql"]![hook] = $"sh -c 'rm {armed} && sleep {seconds} && touch {finished}; true'";
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode candidate = await cluster.ReplicaAsync();
            await File.WriteAllTextAsync(armed, "");

            await cluster.CommandAsync("switchover", TestCluster.Scope, "--candidate", candidate.Name, "--force");

            await Wait.UntilAsync("the promotion", () => candidate.PassesAsync("/primary"));
            Assert.True(File.Exists(finished));
            await candidate.SqlAsync("CREATE TABLE written ()");
        });
    }
}
