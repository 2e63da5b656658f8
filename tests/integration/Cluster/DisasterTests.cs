using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The way back after a disaster, and the slots in a planned switchover between two clusters.</summary>
public sealed partial class DisasterTests
{
    public enum ReturnOrder
    {
        PrimaryFirst,
        PrimaryLast,
        PrimaryLastAndSwitchover,
    }

    [Theory]
    [InlineData(ReturnOrder.PrimaryFirst)]
    [InlineData(ReturnOrder.PrimaryLast)]
    [InlineData(ReturnOrder.PrimaryLastAndSwitchover)]
    public Task Returning_cluster_follows_the_live_one_and_takes_over_again(ReturnOrder order) =>
        TestCluster.RunAsync(new() { DataNodes = 2, Witness = true }, first => WithSecondAsync(first, SecondSite.Behind(first), null, async second =>
    {
        await second.ReceivesAsync(first);
        TestNode old = await first.PrimaryAsync(), live = second.DataNodes[0];
        Printed refused = await second.CommandAsync("promote-cluster", "--force");
        Assert.Contains("still accepts writes", refused.Error, StringComparison.Ordinal);
        Assert.True(await live.SqlAsync<bool>("SELECT pg_is_in_recovery()"));
        foreach (TestNode node in first.Nodes) node.Crash();
        await SucceedsAsync(second, "promote-cluster", "--force");
        await live.SqlAsync("CREATE TABLE since AS SELECT generate_series(1, 1000) AS i");

        foreach (TestNode node in first.Nodes.Where(node => order == ReturnOrder.PrimaryFirst || node != old)) node.Start();
        await first.PrimaryAsync();
        first.StartAll();
        await first.WholeAsync();
        if (order == ReturnOrder.PrimaryLastAndSwitchover) await first.SwitchOverAsync();
        // More WAL here than there makes a comparison of the positions say that nothing is missing.
        await (await first.PrimaryAsync()).SqlAsync("CREATE TABLE stray AS SELECT generate_series(1, 20000) AS i");

        Printed demoted = await DemoteAsync(first, second);
        Assert.True(order == ReturnOrder.PrimaryFirst || demoted.ExitCode == 1, demoted.Output);
        if (demoted.ExitCode != 0)
        {
            Assert.Contains("run 'patroni-raft dr rebuild' on this cluster", demoted.Error, StringComparison.Ordinal);
            Assert.Contains("have diverged", await SucceedsAsync(first, "dr", "status"), StringComparison.Ordinal);
            await SucceedsAsync(first, "dr", "rebuild", "--force");
        }

        await first.FollowsAsync();
        await first.ReceivesAsync(second);
        string[] lives = [.. first.DataNodes.Select(static node => node.Life)];
        await SucceedsAsync(first, "promote-cluster", "--force", "--token", TokenIn(await DemoteAsync(second, first)));
        await second.ReceivesAsync(first);
        await first.WholeAsync();
        Assert.Equal(lives, first.DataNodes.Select(static node => node.Life));
        foreach (TestNode node in first.DataNodes.Append(live))
        {
            Assert.Equal(1000L, await node.SqlAsync("SELECT count(*) FROM since"));
            Assert.Equal(true, await node.SqlAsync("SELECT to_regclass('stray') IS NULL"));
        }
    }));

    [Fact]
    public Task Physical_slot_between_the_clusters_follows_their_roles() => TestCluster.RunAsync(new() { DataNodes = 1 }, async first =>
    {
        await first.ConfigureAsync("""{"slots": {"dr_link": {"type": "physical"}, "offline_consumer": {"type": "physical"}}}""");
        JsonObject section = SecondSite.Behind(first);
        section["primary_slot_name"] = "dr_link";
        await WithSecondAsync(first, section, null, async second =>
        {
            (TestNode one, TestNode two) = (first.DataNodes[0], second.DataNodes[0]);
            await SucceedsAsync(second, "promote-cluster", "--force", "--token", TokenIn(await DemoteAsync(first, second)));
            await first.ReceivesAsync(second);
            string passed = $"SELECT restart_lsn >= '{await two.SqlAsync("SELECT pg_current_wal_flush_lsn()::text")}' FROM pg_replication_slots WHERE slot_name =";
            await Wait.UntilAsync("the unused slot to advance", async () => await one.TrySqlAsync($"{passed} 'dr_link'") is true);
            Assert.Equal(false, await one.SqlAsync($"{passed} 'offline_consumer'"));

            await SucceedsAsync(first, "promote-cluster", "--force", "--token", TokenIn(await DemoteAsync(second, first)));
            await second.ReceivesAsync(first);
            await Wait.UntilAsync("the slot to be used again",
                async () => await one.TrySqlAsync("SELECT active FROM pg_replication_slots WHERE slot_name = 'dr_link'") is true);

            // A remembered slot that no longer exists must not stop the replication.
            await SucceedsAsync(second, "promote-cluster", "--force", "--token", TokenIn(await DemoteAsync(first, second)));
            await first.ConfigureAsync("""{"slots": {"dr_link": null}}""");
            await Wait.UntilAsync("the slot to be dropped",
                async () => await one.TrySqlAsync("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'dr_link'") is 0L);
            await SucceedsAsync(first, "promote-cluster", "--force", "--token", TokenIn(await DemoteAsync(second, first)));
            await second.ReceivesAsync(first);
        });
    });

    [Fact]
    public async Task Logical_consumer_that_is_behind_misses_nothing_in_a_switchover_between_clusters()
    {
        await using var first = new TestCluster(new() { DataNodes = 1 });
        static void AddFeed(TestCluster cluster)
        {
            cluster.Document["bootstrap"]!["dcs"]!.Merge(JsonNode.Parse("""
                {"postgresql": {"parameters": {"wal_level": "logical"}}, "slots": {"feed": {"type": "logical", "database": "postgres", "plugin": "test_decoding"}}}
                """)!);
            cluster.WriteFile();
        }

        AddFeed(first);
        await first.RunAsync(async () =>
        {
            await first.FormAsync();
            await WithSecondAsync(first, SecondSite.Behind(first), AddFeed, async second =>
            {
                (TestNode one, TestNode two, string file) = (first.DataNodes[0], second.DataNodes[0], Path.Combine(first.Root, "feed.txt"));
                await Wait.UntilAsync("the slot", async () => await one.TrySqlAsync("SELECT count(confirmed_flush_lsn) FROM pg_replication_slots") is 1L);
                await one.SqlAsync("CREATE TABLE written (id bigint); INSERT INTO written SELECT generate_series(1, 90)");
                Task<Printed> demotion = DemoteAsync(first, second);
                await Wait.UntilAsync("the demotion to wait", async () => demotion.IsCompleted || await one.HasProblemAsync("demotion.consumer"));
                Assert.False(demotion.IsCompleted, "the demotion did not wait for the consumer");
                await one.SqlAsync("INSERT INTO written SELECT generate_series(91, 100)");
                ProcessStartInfo start = Product.Prepare(first.Root, Path.Combine(first.PostgresBinaries, "pg_recvlogical"),
                    ["-d", FeedCluster.Conninfo(first, "user=postgres dbname=postgres"), "-S", "feed", "--start", "--no-loop", "-f", file, "-F", "1", "-s", "1"]);
                start.Environment["PGPASSWORD"] = TestCluster.SuperuserPassword;
                using Process consumer = Process.Start(start)!;
                string token = TokenIn(await demotion);
                await consumer.WaitForExitAsync();
                Assert.Equal(Enumerable.Range(1, 100).Select(static id => (long)id), FeedCluster.Received(file));

                await SucceedsAsync(second, "promote-cluster", "--force", "--token", token);
                await two.SqlAsync("INSERT INTO written VALUES (101)");
                Assert.Equal(1L, await two.SqlAsync("SELECT count(*) FROM pg_logical_slot_get_changes('feed', NULL, NULL) WHERE data LIKE '%:101'"));
                Assert.Contains("slot feed of", await SucceedsAsync(second, "events"), StringComparison.Ordinal);

                // Patroni's way back: the slot has no consumer, and the demotion does not wait for one.
                await second.ConfigureAsync($$$"""{"standby_cluster": {"host": "127.0.0.1", "port": {{{one.PostgresPort}}}}}""");
                await Wait.UntilAsync("the demotion", async () => await two.TrySqlAsync("SELECT pg_is_in_recovery()") is true);
                Assert.Contains("had no consumer", await SucceedsAsync(second, "events"), StringComparison.Ordinal);
            });
        });
    }

    [Fact]
    public Task Old_majority_stops_its_primary_when_it_reaches_the_survivor_of_force_new_cluster() =>
        TestCluster.RunAsync(new() { DataNodes = 2, Witness = true }, async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync(), survivor = await cluster.ReplicaAsync(), witness = cluster.Nodes.Single(static node => node.IsWitness);
        foreach (TestNode node in cluster.Nodes) node.Crash();
        Assert.Equal(0, (await Product.RunAsync(cluster.Root, ["raft", "force-new-cluster", cluster.File, "--name", survivor.Name, "--force"])).ExitCode);
        old.Start();
        witness.Start();
        await Wait.UntilAsync("the old majority to have a primary", old.IsPrimaryAsync);
        string data = old.Life;

        survivor.Start();
        await Wait.UntilAsync("the survivor to lead", survivor.IsPrimaryAsync);
        await Wait.UntilAsync("the old primary to stop and say why",
            async () => await old.HasProblemAsync("raft.superseded") && old.PostgresProcesses.Count == 0);
        Assert.Equal(data, old.Life);

        // The old group must not form again while the survivor is away.
        foreach (TestNode node in cluster.Nodes) node.Crash();
        old.Start();
        witness.Start();
        await Wait.UntilAsync("the old primary to remember", () => old.HasProblemAsync("raft.superseded"));
        Assert.Empty(old.PostgresProcesses);
        Assert.Contains("has left its Raft group", (await old.GetAsync("/explain")).Body, StringComparison.Ordinal);
        old.SignalAgent(15);
        Assert.Equal(0, await old.AgentExitAsync());
        Printed again = await Product.RunAsync(cluster.Root, ["raft", "force-new-cluster", cluster.File, "--name", old.Name, "--force"]);
        Assert.Contains("split brain", again.Error, StringComparison.Ordinal);
    });

    private static async Task WithSecondAsync(TestCluster first, JsonObject section, Action<TestCluster>? configure, Func<TestCluster, Task> scenario)
    {
        await using var second = new TestCluster(SecondSite.Options(section, nodes: 1));
        configure?.Invoke(second);
        await second.RunAsync(async () =>
        {
            second.StartAll();
            await second.FollowsAsync();
            await second.ReceivesAsync(first);
            await scenario(second);
        });
    }

    /// <summary>The command takes one port, so it names the member that leads the other cluster.</summary>
    private static async Task<Printed> DemoteAsync(TestCluster cluster, TestCluster remote)
    {
        TestNode leader = await Wait.ForAsync("a leader", () => remote.FindOnlyAsync(static node => node.PassesAsync("/leader")));
        return await cluster.CommandAsync("demote-cluster", "--host", "127.0.0.1", "--port", $"{leader.PostgresPort}", "--force");
    }

    private static async Task<string> SucceedsAsync(TestCluster cluster, params string[] command)
    {
        Printed printed = await cluster.CommandAsync(command);
        Assert.True(printed.ExitCode == 0, $"{string.Join(' ', command)}: {printed.Output}{printed.Error}");
        return printed.Output;
    }

    private static string TokenIn(Printed demoted)
    {
        Assert.True(demoted.ExitCode == 0, demoted.Output + demoted.Error);
        return Token().Match(demoted.Output).Groups[1].Value;
    }

    [GeneratedRegex(@"--token (\S+)")]
    private static partial Regex Token();
}
