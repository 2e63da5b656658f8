using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Ui;

/// <summary>One asynchronous cluster loses its members one by one, and every display tells what is true now.</summary>
public sealed class ConsoleOutageTests
{
    private const string Scope = TestCluster.Scope;

    [Fact]
    public Task Displays_tell_the_loss_the_outage_and_the_next_step() =>
        TestCluster.RunAsync(new() { Ttl = 10, RetryTimeout = 3 }, async cluster =>
        {
            (TestNode first, TestNode second) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
            TestNode third = cluster.DataNodes.Single(node => node != first && node != second);
            await using Browser browser = await Browser.StartAsync();
            await browser.OpenAsync(third.ApiUrl + "/ui/");
            await browser.ShowsAsync("#headline.good", "asynchronous: .* a failover can lose the latest commits");

            await FallBehindAsync(cluster, browser, first, [third, second]);
            await LoseHostInPauseAsync(cluster, browser, first, second);
            await LosePostgresInPauseAsync(cluster, browser, second, third);
            await LoseQuorumAsync(cluster, browser, second, third);
            Assert.Empty(browser.Errors);
        });

    /// <summary>The last replica gets the most WAL, so that the other can follow it during a pause, without a rewind.</summary>
    private static async Task FallBehindAsync(TestCluster cluster, Browser browser, TestNode primary, TestNode[] replicas)
    {
        // The replicas must not reconnect and catch up, however long the next steps take.
        await cluster.ConfigureAsync("""{"postgresql": {"parameters": {"wal_receiver_timeout": 0}}}""");
        foreach (TestNode replica in replicas)
        {
            await Wait.UntilAsync($"{replica.Name} to reload", async () => await replica.TrySqlAsync("SHOW wal_receiver_timeout") is "0");
            await primary.ReceivedAsync(replica);
            await primary.SuspendSenderAsync(replica);
        }
        await primary.SqlAsync("CREATE TABLE unreplicated AS SELECT generate_series(1, 3000)");
        await AllShowAsync(cluster, browser, "warn", "a failover now would lose commits");
    }

    private static async Task LoseHostInPauseAsync(TestCluster cluster, Browser browser, TestNode primary, TestNode next)
    {
        Assert.Equal(0, (await cluster.CommandAsync("pause", "--wait")).ExitCode);
        await browser.ShowsAsync("#columns", "non-expiring lease");
        primary.Crash();
        await AllShowAsync(cluster, browser, "bad", $"writes have stopped: the leader {primary.Name} is not reporting");
        string command = $"patroni-raft raft expire {primary.Name} && patroni-raft failover --candidate {next.Name}";
        await browser.ShowsAsync("#notices", command);
        Assert.Contains(command, (await cluster.CommandAsync("list")).Output);
        await browser.ShowsAsync("#stories", $"{primary.Name} was leader for at least");

        await browser.OpenFailoverAsync($"Promote {next.Name}");
        Assert.StartsWith("Confirm first", await browser.PromoteAsync(Scope, next.Name));
        // This API has no user, so only the cluster's secret can revoke a lease.
        Assert.EndsWith(command, await browser.PromoteAsync(Scope, next.Name, "stopped"));
        Assert.Equal(0, (await cluster.CommandAsync("raft", "expire", primary.Name, "--force")).ExitCode);
        await browser.OpenFailoverAsync("the cluster has no leader");
        Assert.StartsWith("Successfully failed over", await browser.PromoteAsync(Scope, next.Name));

        await browser.ShowsAsync("#stories summary", $@"{primary.Name} → {next.Name}[^]*data was lost");
        Assert.Contains("; data was lost", (await cluster.CommandAsync("explain", "--list")).Output);
    }

    private static async Task LosePostgresInPauseAsync(TestCluster cluster, Browser browser, TestNode primary, TestNode next)
    {
        await browser.ShowsAsync($"#columns [data-key={next.Name}]", "streaming · timeline 2");
        primary.KillPostgres();
        await AllShowAsync(cluster, browser, "bad", $"writes have stopped: the PostgreSQL state on the leader {primary.Name}");
        await browser.ShowsAsync("#notices", "run: patroni-raft resume");
        await browser.OpenFailoverAsync($"Promote {next.Name}");
        Assert.StartsWith("Successfully failed over", await browser.PromoteAsync(Scope, next.Name));
        await browser.EvaluateAsync("document.querySelector('#dialog').close()");
    }

    private static async Task LoseQuorumAsync(TestCluster cluster, Browser browser, TestNode replica, TestNode primary)
    {
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["pause"] = null })).Status);
        await browser.ShowsAsync("#columns .leader", @"lease [\d.]+ s");
        await browser.ShowsAsync("#stories", $"{primary.Name} has been leader");
        replica.Crash();
        await AllShowAsync(cluster, browser, "bad", "so no failover is possible. Writes have stopped");
        await browser.ShowsAsync($"#columns [data-key={replica.Name}]", @"unknown for \d");
        await browser.ShowsAsync("#trend", $@"{replica.Name} unknown[^]*WAL written[^]*unknown");
        await browser.ShowsAsync("#stories", $"{primary.Name} was leader for at least");
        Assert.DoesNotContain("has been leader", await browser.TextAsync("#stories"));

        await browser.OpenFailoverAsync("No switchover or failover is possible now");
        Assert.Contains($"{replica.Name} cannot take over: the Raft group has no quorum", await browser.TextAsync("#dialog"));
        Assert.False((bool)(await browser.EvaluateAsync("!!document.querySelector('#dialog input')"))!);
    }

    private static async Task AllShowAsync(TestCluster cluster, Browser browser, string color, string text)
    {
        await browser.ShowsAsync($"#headline.{color}", text);
        foreach (string verb in (string[])["list", "explain"])
        {
            await Wait.UntilAsync($"{verb} to show '{text}'",
                async () => (await cluster.CommandAsync(verb)).Output.Contains(text, StringComparison.Ordinal));
        }
    }
}
