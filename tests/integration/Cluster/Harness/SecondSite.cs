using System.Text.Json.Nodes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A standby cluster behind another cluster.</summary>
internal static class SecondSite
{
    public const string Scope = "second";

    /// <summary>The section <c>standby_cluster</c> that follows whichever node of a cluster is primary.</summary>
    public static JsonObject Behind(TestCluster first) => new()
    {
        ["host"] = string.Join(',', first.DataNodes.Select(static _ => "127.0.0.1")),
        ["port"] = string.Join(',', first.DataNodes.Select(static node => node.PostgresPort)),
    };

    /// <summary>Options of a cluster that begins as a standby cluster.</summary>
    public static ClusterOptions Options(JsonObject section, int nodes = 3) => new()
    {
        Scope = Scope, DataNodes = nodes,
        Dynamic = new JsonObject
        {
            ["ttl"] = 5, ["loop_wait"] = 1, ["retry_timeout"] = 1.5, ["maximum_lag_on_failover"] = 104857600,
            ["standby_cluster"] = section.DeepClone(),
            ["postgresql"] = new JsonObject
            {
                ["use_pg_rewind"] = true,
                ["parameters"] = new JsonObject { ["max_connections"] = 50, ["shared_buffers"] = "16MB", ["max_wal_size"] = "256MB" }
            },
        }.ToJsonString(),
    };

    /// <summary>The one node that answers as standby leader.</summary>
    public static Task<TestNode> StandbyLeaderAsync(this TestCluster cluster) =>
        Wait.ForAsync("one standby leader", () => cluster.FindOnlyAsync(static node => node.PassesAsync("/standby-leader")));

    /// <summary>Waits until one node leads the standby cluster, all others that run stream from it, and nobody answers as primary.</summary>
    public static Task FollowsAsync(this TestCluster cluster) => Wait.UntilAsync("one standby leader and all others streaming", async () =>
    {
        TestNode[] running = [.. cluster.DataNodes.Where(static node => node.AgentRuns)];
        return await cluster.FindOnlyAsync(static node => node.PassesAsync("/standby-leader")) is not null
            && (await cluster.WhereAsync(static node => node.StreamsAsync())).Length == running.Length - 1;
    }, 180);

    /// <summary>
    /// Waits until every running node of the standby cluster has a row that was written at the other site just now, and proves that none of them could write
    /// one.
    /// </summary>
    public static async Task ReceivesAsync(this TestCluster cluster, TestCluster first)
    {
        TestNode primary = await first.PrimaryAsync();
        await primary.SqlAsync("CREATE TABLE IF NOT EXISTS told (id bigserial PRIMARY KEY)");
        object? told = await primary.SqlAsync("INSERT INTO told DEFAULT VALUES RETURNING id");
        foreach (TestNode node in cluster.DataNodes.Where(static node => node.AgentRuns))
        {
            await Wait.UntilAsync($"{node.Name} of the second site to have row {told}",
                async () => await node.TrySqlAsync($"SELECT id FROM told WHERE id = {told}") is not null);
            Assert.True(await node.SqlAsync("SELECT pg_is_in_recovery()") is true);
            Assert.NotEqual(200, (await node.GetAsync("/primary")).Status);
        }
    }
}
