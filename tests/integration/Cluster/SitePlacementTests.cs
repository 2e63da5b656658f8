using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The choice of the synchronous standbys and of the primary by site.</summary>
public sealed class SitePlacementTests
{
    [Fact]
    public async Task Predicted_site_loss_is_survived_and_the_primary_returns_to_the_preferred_site()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 4, Witness = true, Ttl = 10, RetryTimeout = 3 });
        foreach (TestNode node in cluster.Nodes) cluster.Document["nodes"]![node.Name]!["site"] = SiteOf(node);
        cluster.Document["bootstrap"]!["dcs"]!.Merge(JsonNode.Parse("""{"synchronous_mode": "quorum"}""")!);
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode first = await cluster.PrimaryAsync(), neighbor = cluster.DataNodes.Single(node => node != first && SiteOf(node) == SiteOf(first));
            string home = SiteOf(first);
            await Wait.UntilAsync("three quorum standbys",
                async () => await first.TrySqlAsync("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'") is 3L);
            await PredictsAsync(first, $"{home}=0");
            Assert.Contains($"the loss of site {home} would stop writes", (await cluster.CommandAsync("doctor")).Output, StringComparison.Ordinal);

            await cluster.ConfigureAsync($$"""{"synchronous_cross_site": "prefer_remote", "preferred_site": "{{home}}", "preferred_site_delay": 2}""");
            await PredictsAsync(first, "east=1", "west=1", "north=1");
            await using Writer writer = await Writer.StartAsync(cluster);
            await writer.MoreAsync(20);
            first.Crash();
            neighbor.Crash();
            await cluster.OtherPrimaryAsync(first);
            await writer.MoreAsync(20);

            cluster.StartAll();
            await Wait.UntilAsync("the primary to return", async () => await cluster.FindPrimaryAsync() is { } primary && SiteOf(primary) == home);
            await cluster.VerifyAsync(writer);

            // A local replica is not synchronous now.
            TestNode primary = await cluster.PrimaryAsync(), local = primary == first ? neighbor : first;
            await Wait.UntilAsync("the usual choice", async () => await local.PassesAsync("/asynchronous") && (await primary.GetAsync("/cluster")).Json?["raft"]?["operation"] is null);
            Assert.Equal(412, (await primary.AskForSwitchoverAsync(local, Wait.Seconds)).Status);
            Printed switched = await cluster.CommandAsync("switchover", "--make-synchronous", "--candidate", local.Name, "--force");
            Assert.True(switched.ExitCode == 0, switched.Output + switched.Error);
            await Wait.UntilAsync("the candidate to lead", local.IsPrimaryAsync);
        });
    }

    [Fact]
    public async Task Strict_mode_blocks_commits_while_only_an_excluded_standby_runs()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 2, Witness = true });
        foreach (TestNode node in cluster.Nodes) cluster.Document["nodes"]![node.Name]!["site"] = SiteOf(node);
        cluster.Document["bootstrap"]!["dcs"]!.Merge(JsonNode.Parse("""{"synchronous_mode": true, "synchronous_mode_strict": true}""")!);
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync();
            await primary.SqlAsync("CREATE TABLE orders (id int)");

            await cluster.ConfigureAsync("""{"synchronous_cross_site": "remote_only"}""");
            await Wait.UntilAsync("the local standby to become asynchronous",
                async () => await primary.TrySqlAsync("SELECT sync_state FROM pg_stat_replication") is "async");
            Task commit = primary.SqlAsync("INSERT INTO orders VALUES (1)");
            await Wait.UntilAsync("the commit to wait",
                async () => await primary.TrySqlAsync("SELECT query FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query ~ '^INSERT'") is string);

            await cluster.ConfigureAsync("""{"synchronous_cross_site": "prefer_remote"}""");
            await commit;
        });
    }

    private static string SiteOf(TestNode node) => node.IsWitness ? "north" : node.Name is "node1" or "node2" ? "east" : "west";

    private static Task PredictsAsync(TestNode node, params string[] expected) => Wait.UntilAsync($"the prediction {string.Join(' ', expected)}", async () =>
        (await node.GetAsync("/metrics")).Body.Split('\n').Where(static line => line.StartsWith("patroni_raft_site_loss_survivable{", StringComparison.Ordinal))
            .Select(static line => $"{line.Split("site=\"")[1].Split('"')[0]}={line[^1]}").Intersect(expected).Count() == expected.Length);
}
