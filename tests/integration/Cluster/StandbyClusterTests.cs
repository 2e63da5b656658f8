using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A second site that follows the first, and takes over.</summary>
public sealed class StandbyClusterTests
{
    [Fact]
    public Task Follows_the_remote_primary_wherever_it_goes_survives_its_own_leader_and_is_promoted() => BehindAsync(async (first, second) =>
    {
        await second.ReceivesAsync(first);
        TestNode leader = await second.StandbyLeaderAsync();
        string[] data = [.. second.DataNodes.Select(static node => node.Life)];

        // A slot that is not there is named, and used as soon as it is.
        Assert.Equal(200, (await second.PatchConfigAsync(new JsonObject { ["standby_cluster"] = new JsonObject { ["primary_slot_name"] = "second" } })).Status);
        await Wait.UntilAsync("the missing slot to be named",
            async () => (await leader.GetAsync("/cluster")).Body.Contains("replication slot second does not exist", StringComparison.Ordinal));
        Assert.Equal(
            200, (await first.PatchConfigAsync(
                new JsonObject { ["slots"] = new JsonObject { ["second"] = new JsonObject { ["type"] = "physical" } } })).Status);
        await second.ReceivesAsync(first);

        Assert.Equal(400, (await second.PatchConfigAsync(
            JsonNode.Parse("""{"postgresql": {"parameters_standby_leader": {"work_mem": "much"}}}""")!.AsObject())).Status);
        await second.ConfigureAsync("""
            {"postgresql": {
              "parameters_replica": {"work_mem": "5MB"}, "parameters_standby_leader": {"work_mem": "6MB"},
              "pg_ident": ["others a b"], "pg_ident_standby_leader": ["leading a b"],
              "pg_hba": ["local all all trust", "host all,replication all 127.0.0.1/32 md5"],
              "pg_hba_standby_leader": ["local leading all reject", "local all all trust", "host all,replication all 127.0.0.1/32 md5"]}}
            """);
        await SettingsFollowRolesAsync(second);

        leader.Crash();
        await Wait.UntilAsync("another standby leader", async () => await second.StandbyLeaderAsync() != leader);
        await second.ReceivesAsync(first);
        leader.Start();
        await second.FollowsAsync();

        // People move it, too, and nobody is promoted.
        // It is refused until the candidate has told the others that it streams again, and a candidate that answers too late may see another elected.
        await Wait.UntilAsync($"a switchover to {leader.Name}", async () =>
        {
            TestNode heir = await second.StandbyLeaderAsync();
            if (heir == leader) return true;
            await Rest.SendAsync(HttpMethod.Post, heir.ApiUrl + "/switchover", new JsonObject { ["leader"] = heir.Name, ["candidate"] = leader.Name },
                Wait.Seconds);
            return false;
        });
        await second.FollowsAsync();
        await second.ReceivesAsync(first);
        await SettingsFollowRolesAsync(second);

        // The remote timeline rises under their feet.
        TestNode old = await first.PrimaryAsync(), target = await first.ReplicaAsync();
        Assert.Equal(
            200, (await Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/switchover", new JsonObject { ["leader"] = old.Name, ["candidate"] = target.Name },
                Wait.Seconds)).Status);
        await first.WholeAsync();
        await second.ReceivesAsync(first);
        await second.FollowsAsync();
        Assert.Equal(data, second.DataNodes.Select(static node => node.Life));

        Assert.Equal(200, (await second.PatchConfigAsync(new JsonObject { ["standby_cluster"] = null })).Status);
        await second.WholeAsync();
        TestNode promoted = await second.PrimaryAsync();
        await promoted.SqlAsync("INSERT INTO told DEFAULT VALUES");
        await second.CaughtUpAsync();
        Assert.Equal(data, second.DataNodes.Select(static node => node.Life));

        // The drill ends with a rewind to less WAL than the members had reported. The next promotion must not take that for a revert.
        await promoted.SqlAsync("CREATE TABLE drill AS SELECT generate_series(1, 100000)");
        await second.PositionsReportedAsync();
        await second.ConfigureAsync(new JsonObject { ["standby_cluster"] = SecondSite.Behind(first) }.ToJsonString());
        await second.ReceivesAsync(first);
        await second.FollowsAsync();
        await second.ConfigureAsync("""{"standby_cluster": null}""");
        await second.WholeAsync();
        Assert.DoesNotContain("went back in time", (await promoted.GetAsync("/events?limit=1000")).Body, StringComparison.Ordinal);
    });

    private static Task SettingsFollowRolesAsync(TestCluster site) => Wait.UntilAsync("each member to have the settings of its role", async () =>
    {
        TestNode leader = await site.StandbyLeaderAsync();
        foreach (TestNode node in site.DataNodes)
        {
            object? found = await node.TrySqlAsync("""
                SELECT concat_ws(' ', current_setting('work_mem'), pg_read_file('pg_hba.conf') ~ 'leading', pg_read_file('pg_ident.conf') ~ 'leading')
                """);
            if (found as string != (node == leader ? "6MB t t" : "5MB f f")) return false;
        }
        return true;
    });

    /// <summary>The first site fails over only when it is told to: else the second may have more than its next primary, and is rewound.</summary>
    private static Task BehindAsync(Func<TestCluster, TestCluster, Task> scenario) =>
        TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 2 }, async first =>
    {
        await using var second = new TestCluster(SecondSite.Options(SecondSite.Behind(first)));
        await second.RunAsync(async () =>
        {
            foreach (TestNode node in second.Nodes) node.Start();
            await second.FollowsAsync();
            await scenario(first, second);
        });
    });
}
