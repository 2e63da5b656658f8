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
        await AwaitQuorumStandbysAsync(cluster);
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

    /// <summary>Without the history file, the only standby with the last commit recovers to the fork and no further.</summary>
    [Fact]
    public Task A_standby_that_cannot_reach_its_commits_confirms_no_lagging_candidate() => TestCluster.RunAsync(Options, async cluster =>
    {
        await cluster.ConfigureAsync("""{"synchronous_mode": "quorum", "synchronous_mode_strict": true}""");
        await AwaitQuorumStandbysAsync(cluster);
        TestNode lagging = await cluster.PrimaryAsync(), lost = await cluster.ReplicaAsync();
        TestNode complete = cluster.DataNodes.Single(node => node != lagging && node != lost);
        // These processes would record the new timeline in the control file.
        await SuspendAsync(complete, "checkpointer");
        await SuspendAsync(complete, "background writer");
        await lagging.AskForSwitchoverAsync(lost, Wait.Seconds);
        await Wait.UntilAsync($"{lost.Name} to be the primary", lost.IsPrimaryAsync);
        await cluster.WholeAsync();
        await AwaitQuorumStandbysAsync(cluster);
        await SuspendAsync(lagging, "walreceiver");
        await lost.SqlAsync("CREATE TABLE rows AS SELECT generate_series(1, 100) AS id");

        foreach (TestNode node in new[] { lost, complete, lagging }) node.Crash();
        string history = Path.Combine(complete.DataDirectory, "pg_wal", "00000002.history"), aside = Path.Combine(cluster.Root, "history");
        File.Move(history, aside);
        complete.Start();
        lagging.Start();

        await cluster.LeaderlessAsync("may have confirmed commits of a later timeline");
        File.Move(aside, history);
        Assert.Equal(100L, await (await cluster.PrimaryAsync()).SqlAsync("SELECT count(*) FROM rows"));
    });

    private static Task AwaitQuorumStandbysAsync(TestCluster cluster) => Wait.UntilAsync("two quorum standbys", async () =>
        (await cluster.WhereAsync(static node => node.PassesAsync("/quorum"))).Length == 2);

    private static async Task SuspendAsync(TestNode node, string type) => ProcessControl.Signal(
        await node.SqlAsync<int>($"SELECT pid FROM pg_stat_activity WHERE backend_type = '{type}'"), ProcessControl.SigStop);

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
