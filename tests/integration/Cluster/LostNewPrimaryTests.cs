using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Postgres.Status;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A new primary is lost before any standby has followed its timeline.</summary>
public sealed class LostNewPrimaryTests
{
    private static readonly ClusterOptions Options = new() { Ttl = 10, RetryTimeout = 3 };

    /// <summary>A standby that finds the history file in the archive makes the lost timeline its recovery target.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task A_survivor_leads_and_the_lost_primary_rejoins(bool isHistoryArchived) => GatedArchive.RunAsync(Options, true, async (cluster, archive) =>
    {
        TestNode lost = await cluster.ReplicaAsync();
        await archive.SettleAsync();
        if (!isHistoryArchived) archive.Close($"broken-{lost.Name}");
        await PromoteAloneAsync(cluster, lost);
        if (isHistoryArchived) await Wait.UntilAsync("the history file in the archive", () => archive.LengthOf("00000002.history") > 0);
        await lost.SqlAsync("INSERT INTO rows VALUES (-1)");

        lost.Crash();

        await cluster.OtherPrimaryAsync(lost);
        TestNode primary = await cluster.PrimaryAsync();
        await GatedArchive.WriteAsync(primary, 1);
        await Wait.UntilAsync("the other survivor to follow", () => cluster.DataNodes.Single(node => node != lost && node != primary).StreamsAsync("3"));
        // A recovery to the latest timeline stops at the first missing history file.
        await Wait.UntilAsync("both history files in the archive", () => archive.LengthOf("00000002.history") > 0 && archive.LengthOf("00000003.history") > 0);
        Assert.Contains("timeline 2", (string?)(await cluster.LastChangeAsync(primary))["loss"]!["sentence"], StringComparison.Ordinal);
        archive.Open($"broken-{lost.Name}");
        await RejoinsAsync(cluster, lost, rows: 200);
        await archive.IsCompleteAsync();
    });

    [Fact]
    public Task With_check_timeline_the_command_that_explain_prints_gives_a_primary() => TestCluster.RunAsync(Options, async cluster =>
    {
        await cluster.ConfigureAsync("""{"check_timeline": true}""");
        await (await cluster.PrimaryAsync()).SqlAsync("CREATE TABLE rows AS SELECT generate_series(1, 100) AS id");
        TestNode lost = await cluster.ReplicaAsync();
        await PromoteAloneAsync(cluster, lost);
        await lost.SqlAsync("INSERT INTO rows VALUES (-1)");

        lost.Crash();

        TestNode survivor = cluster.DataNodes.First(node => node != lost);
        await cluster.LeaderlessAsync($"run: patroni-raft failover --candidate {survivor.Name} --accept-data-loss");
        Printed refused = await cluster.CommandAsync("failover", "--candidate", survivor.Name, "--force");
        Assert.Contains("--accept-data-loss", refused.Output + refused.Error, StringComparison.Ordinal);
        Assert.Null(await cluster.FindPrimaryAsync());
        Printed accepted = await cluster.CommandAsync("failover", "--candidate", survivor.Name, "--accept-data-loss", "--force");
        Assert.Contains("are lost", accepted.Output, StringComparison.Ordinal);
        Assert.Same(survivor, await cluster.PrimaryAsync());
        await RejoinsAsync(cluster, lost, rows: 100);
    });

    [Fact]
    public Task In_quorum_mode_explain_reports_no_loss() => TestCluster.RunAsync(Options, async cluster =>
    {
        await cluster.ConfigureAsync("""{"synchronous_mode": "quorum", "synchronous_mode_strict": true}""");
        await Wait.UntilAsync("two quorum standbys", async () => (await cluster.WhereAsync(static node => node.PassesAsync("/quorum"))).Length == 2);
        await (await cluster.PrimaryAsync()).SqlAsync("CREATE TABLE rows AS SELECT generate_series(1, 100) AS id");
        TestNode lost = await cluster.ReplicaAsync();
        await RefuseReplicationAsync(cluster, lost);
        // In strict mode, a switchover to such a member can be refused.
        await cluster.CommandAsync("failover", "--candidate", lost.Name, "--force");
        await Wait.UntilAsync($"{lost.Name} to be the primary", lost.IsPrimaryAsync);
        await lost.SqlAsync($"SET synchronous_commit = local; {InstanceCommands.AdvanceWal}::text");

        lost.Crash();

        await cluster.OtherPrimaryAsync(lost);
        await RejoinsAsync(cluster, lost, rows: 100);
        TestNode primary = await cluster.PrimaryAsync();
        await primary.EventTimeAsync(0, "wal_discarded");
        JsonNode change = await cluster.LastChangeAsync(primary);
        Assert.Equal(("NothingAcknowledged", 0), ((string?)change["loss"]!["kind"], (int?)change["discarded"]![0]!["wal"]!["commits"]));
        Assert.Contains("timeline 2, which the cluster has abandoned", (string?)change["loss"]!["sentence"], StringComparison.Ordinal);
    });

    /// <summary>Switches over to a member that refuses replication connections.</summary>
    private static async Task PromoteAloneAsync(TestCluster cluster, TestNode candidate)
    {
        await RefuseReplicationAsync(cluster, candidate);
        await (await cluster.PrimaryAsync()).AskForSwitchoverAsync(candidate, Wait.Seconds);
        await Wait.UntilAsync($"{candidate.Name} to be the primary", candidate.IsPrimaryAsync);
    }

    private static async Task RefuseReplicationAsync(TestCluster cluster, TestNode candidate)
    {
        cluster.Document["nodes"]![candidate.Name]!["postgresql"]!["pg_hba"] = new JsonArray("local all all trust", "host all all 127.0.0.1/32 scram-sha-256");
        cluster.WriteFile();
        await Rest.SendAsync(HttpMethod.Post, candidate.ApiUrl + "/reload");
        await Wait.UntilAsync("the new pg_hba.conf", async () =>
            await candidate.TrySqlAsync("SELECT count(*) FROM pg_hba_file_rules WHERE database = '{replication}'") is 0L);
    }

    private static async Task RejoinsAsync(TestCluster cluster, TestNode lost, long rows)
    {
        lost.Start();
        await cluster.WholeAsync();
        await cluster.CaughtUpAsync();
        foreach (TestNode node in cluster.DataNodes)
        {
            Assert.Equal(rows, await node.SqlAsync("SELECT count(*) FROM rows"));
            Assert.Empty(node.KeptDirectories());
        }
    }
}
