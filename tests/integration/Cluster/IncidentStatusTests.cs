using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.IntegrationTests.Ui;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>What operators are told while a fault is in place.</summary>
public sealed class IncidentStatusTests
{
    [Fact]
    public Task A_replica_without_WAL_says_why() => TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 2, Witness = true }, async cluster =>
    {
        (TestNode primary, TestNode replica) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
        await OverrideUpstreamAsync(cluster, replica);
        await RefuseReinitAsync(cluster, replica);
        await UseUpSlotsAsync(cluster, primary, replica);
        await RestoreOldBackupAsync(cluster, primary, replica);
    });

    [Fact]
    public Task A_dead_primary_and_a_lost_quorum_are_shown() => TestCluster.RunAsync(new() { Ttl = 15, LoopWait = 1, RetryTimeout = 3 }, async cluster =>
    {
        (TestNode old, TestNode replica) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
        const string Headline = "document.querySelector('#headline').textContent";
        await using (Browser browser = await Browser.StartAsync())
        {
            await browser.OpenAsync(replica.ApiUrl + "/ui/");
            await browser.UntilAsync("a healthy cluster", "document.querySelector('#headline.good')");
            old.Crash();
            await Task.WhenAll(
                Wait.UntilAsync("explain to name the successor",
                    async () => (await cluster.CommandAsync("explain")).Output.Contains("is expected to take over", StringComparison.Ordinal)),
                browser.UntilAsync("the console to name the successor, and not to count the primary",
                    $"{Headline}.includes('is expected to take over') && document.querySelector('#quorum').textContent.includes('2 of 3 report')"));
            await browser.UntilAsync("the headline to name the dead node", $"{Headline}.includes('). {old.Name} is not reporting.')");
            Assert.Empty(browser.Errors);
        }

        TestNode survivor = await cluster.PrimaryAsync();
        cluster.DataNodes.Single(node => node != old && node != survivor).Crash();
        await Wait.UntilAsync("the list to show no leader", async () => (await cluster.CommandAsync("list")).Output is var list
            && list.Contains("[quorum.lost]", StringComparison.Ordinal) && !list.Contains("Leader", StringComparison.Ordinal));
        Printed failover = await cluster.CommandAsync("failover", "--candidate", survivor.Name, "--force");
        Assert.Equal(1, failover.ExitCode);
        Assert.Contains("has no quorum", failover.Error);
    });

    private static async Task OverrideUpstreamAsync(TestCluster cluster, TestNode replica)
    {
        await replica.SqlAsync("ALTER SYSTEM SET primary_conninfo = ''");
        await replica.SqlAsync("SELECT pg_reload_conf()");
        await Wait.UntilAsync("the override to be removed",
            () => !File.ReadAllText(Path.Combine(replica.DataDirectory, "postgresql.auto.conf")).Contains("primary_conninfo", StringComparison.Ordinal));
        await cluster.WholeAsync();
    }

    private static async Task RefuseReinitAsync(TestCluster cluster, TestNode replica)
    {
        Assert.Equal(0, (await cluster.CommandAsync("fence", replica.Name, "--force")).ExitCode);
        await Wait.UntilAsync("the fence", async () => (string?)(await replica.GetAsync("/patroni")).Json?["raft"]?["rule"] == "operator.fenced");
        Printed reinit = await cluster.CommandAsync("reinit", TestCluster.Scope, replica.Name, "--force");
        Assert.Equal(1, reinit.ExitCode);
        Assert.Contains("unfence", reinit.Output);
    }

    /// <summary>The replica is fenced, so its slot is not in use.</summary>
    private static async Task UseUpSlotsAsync(TestCluster cluster, TestNode primary, TestNode replica)
    {
        await Wait.UntilAsync("all slots to be taken by others", async () =>
        {
            await primary.TrySqlAsync($"SELECT pg_drop_replication_slot('{replica.Name}'); "
                + "SELECT pg_create_physical_replication_slot('other_' || md5(random()::text)) "
                + "FROM generate_series(1, current_setting('max_replication_slots')::int - (SELECT count(*)::int FROM pg_replication_slots))");
            return await primary.SqlAsync<bool>(
                "SELECT count(*) = current_setting('max_replication_slots')::int FROM pg_replication_slots WHERE slot_name LIKE 'other%'");
        });
        Assert.Equal(0, (await cluster.CommandAsync("unfence", replica.Name)).ExitCode);
        await ReportsAsync(cluster, replica, "replication.slot");
        await ReportsAsync(cluster, primary, "slot.maintenance-failed");
        await primary.SqlAsync("SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots");
        await cluster.WholeAsync();
        await Wait.UntilAsync("the problems to end", async () => !(await primary.GetAsync("/cluster")).Body.Contains("\"problems\"", StringComparison.Ordinal));
    }

    private static async Task RestoreOldBackupAsync(TestCluster cluster, TestNode primary, TestNode replica)
    {
        string backup = replica.DataDirectory + ".backup";
        await Shell.MustAsync(Path.Combine(cluster.PostgresBinaries, "pg_basebackup"), "-D", backup, "-X", "none", "-c", "fast", "-d",
            $"host=127.0.0.1 port={primary.PostgresPort} user={TestCluster.ReplicationUser} "
                + $"password={cluster.Document["postgresql"]!["authentication"]!["replication"]!["password"]}");
        string needed = File.ReadLines(Path.Combine(backup, "backup_label")).First().Split("(file ")[1].TrimEnd(')');
        await cluster.PatchConfigAsync(JsonNode.Parse("""{"postgresql": {"parameters": {"wal_keep_size": "16MB"}}}""")!);
        await Wait.UntilAsync("the WAL of the backup to be removed", async () =>
        {
            await primary.SqlAsync("SELECT pg_logical_emit_message(true, 'fill', 'x'), pg_switch_wal()");
            await primary.SqlAsync("CHECKPOINT");
            return !File.Exists(Path.Combine(primary.DataDirectory, "pg_wal", needed));
        });
        replica.Crash();
        await TestCluster.RemoveAsync(replica.DataDirectory);
        await Shell.MustAsync("mv", backup, replica.DataDirectory);
        replica.Start();
        await ReportsAsync(cluster, replica, "follow.wal-removed");
    }

    private static async Task ReportsAsync(TestCluster cluster, TestNode node, string code)
    {
        await Wait.UntilAsync($"the metric of {code}", async () => (await node.GetAsync("/metrics")).Body.Contains($"code=\"{code}\"", StringComparison.Ordinal));
        foreach (string verb in (string[])["list", "explain"])
            await Wait.UntilAsync($"{verb} to show {code}", async () => (await cluster.CommandAsync(verb)).Output.Contains($"[{code}]", StringComparison.Ordinal));
    }
}
