using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>WAL that is only in the archive is fetched however long that takes, unless an operator accepts its loss.</summary>
public sealed class SlowRestoreTests
{
    private static readonly ClusterOptions ThreeCopies = new() { Ttl = 10, RetryTimeout = 3 };

    [Fact]
    public Task Standbys_fetch_the_archived_wal_and_one_is_elected() => GatedArchive.RunAsync(ThreeCopies, restores: true, async (cluster, archive) =>
    {
        TestNode old = await LoseAfterArchivingAsync(cluster, archive, "restore-slow");

        await cluster.OtherPrimaryAsync(old);

        Assert.Equal(300L, await (await cluster.PrimaryAsync()).SqlAsync("SELECT count(*) FROM rows"));
    });

    [Fact]
    public Task Restore_command_in_the_operators_own_file_counts_in_an_election() =>
        GatedArchive.RunAsync(ThreeCopies with { DataNodes = 2, Witness = true }, restores: false, async (cluster, archive) =>
        {
            TestNode standby = await cluster.ReplicaAsync();
            await File.AppendAllTextAsync($"{standby.DataDirectory}/postgresql.base.conf", $"restore_command = '{archive.RestoreCommand}'\n");
            await standby.SqlAsync("SELECT pg_reload_conf()");
            TestNode old = await LoseAfterArchivingAsync(cluster, archive, "restore-slow");

            await cluster.OtherPrimaryAsync(old);

            Assert.Equal(300L, await standby.SqlAsync("SELECT count(*) FROM rows"));
        });

    [Fact]
    public Task A_hung_archive_is_skipped_only_when_the_operator_accepts_the_loss() => GatedArchive.RunAsync(
        ThreeCopies with { DataNodes = 2, Witness = true }, restores: true, async (cluster, archive) =>
        {
            await cluster.ConfigureAsync("""{"maximum_lag_on_failover": 1000000000}""");
            TestNode standby = await cluster.ReplicaAsync();
            await LoseAfterArchivingAsync(cluster, archive, "restore-held");

            await cluster.LeaderlessAsync($"failover --candidate {standby.Name} --accept-data-loss");
            await cluster.CommandAsync("failover", "--candidate", standby.Name, "--accept-data-loss", "--force");

            Assert.Same(standby, await cluster.PrimaryAsync());
            Assert.Equal(0L, await standby.SqlAsync("SELECT count(*) FROM rows"));
        });

    /// <summary>ssh exits with 255 if the archive's host is down, and PostgreSQL then stops.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task A_fatal_restore_command_is_skipped_by_a_complete_standby_or_with_consent(bool isComplete) => GatedArchive.RunAsync(
        ThreeCopies with { DataNodes = 2, Witness = true }, restores: true, async (cluster, archive) =>
        {
            TestNode standby = await cluster.ReplicaAsync(), old = await cluster.PrimaryAsync();
            if (isComplete)
            {
                await cluster.StrictStandbyAsync();
                await GatedArchive.WriteAsync(old, 1);
                await cluster.CaughtUpAsync();
                archive.Close("restore-fatal");
                old.Crash();
            }
            else
            {
                await LoseAfterArchivingAsync(cluster, archive, "restore-fatal");
                await cluster.LeaderlessAsync("restore_command fails");
                await Wait.UntilAsync("the failover", async () => await standby.PassesAsync("/primary")
                    || (await cluster.CommandAsync("failover", "--candidate", standby.Name, "--accept-data-loss", "--force")).ExitCode == 0);
            }

            Assert.Same(standby, await cluster.PrimaryAsync());
            Assert.Equal(isComplete ? 100L : 0L, await standby.SqlAsync("SELECT count(*) FROM rows"));
        });

    [Fact]
    public Task A_switchover_restarts_no_standby_while_restore_command_hangs() => GatedArchive.RunAsync(
        ClusterOptions.Calm, restores: true, async (cluster, archive) =>
        {
            await archive.SettleAsync();
            TestNode old = await cluster.PrimaryAsync();
            int[] Postmasters() => [.. cluster.DataNodes.Where(node => node != old).Select(static node => node.PostmasterId())];
            int[] before = Postmasters();
            archive.Close("restore-held");

            await cluster.SwitchOverAsync();
            await cluster.WholeAsync();

            Assert.Equal(before, Postmasters());
            foreach (TestNode node in cluster.DataNodes)
                await Wait.UntilAsync($"restore_command on {node.Name}", async () => archive.RestoreCommand.Equals(await node.TrySqlAsync("SHOW restore_command")));
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_standby_cluster_is_promoted_with_all_archived_wal_unless_the_loss_is_accepted(bool acceptsLoss) =>
        BehindArchiveAsync(["restore-slow", "restore-held"], async (second, leader, archive) =>
        {
            Task<Printed> promotion = second.CommandAsync("promote-cluster", SecondSite.Scope, "--force");
            if (acceptsLoss)
            {
                await second.LeaderlessAsync("--accept-data-loss");
                await second.CommandAsync("failover", "--candidate", leader.Name, "--accept-data-loss", "--force");
                await second.PrimaryAsync();
            }
            archive.Open("restore-held");

            Assert.True((await promotion).ExitCode == 0, (await promotion).ToString());
            if (!acceptsLoss) Assert.Equal((200L, ""), (await leader.SqlAsync<long>("SELECT count(*) FROM rows"), (await promotion).Error));
        });

    [Fact]
    public Task A_standby_cluster_is_not_promoted_while_its_archive_is_unreadable() => BehindArchiveAsync(["restore-unreachable"], async (_, leader, archive) =>
    {
        Assert.Contains("The WAL archive may be unreadable", await PromoteAsync());
        Assert.True(await leader.SqlAsync<bool>("SELECT pg_is_in_recovery()"));

        archive.Open("restore-unreachable");

        Assert.Equal($"{leader.Name} is the primary", await PromoteAsync());
        Assert.Equal(200L, await leader.SqlAsync("SELECT count(*) FROM rows"));

        async Task<string?> PromoteAsync()
        {
            var started = await Rest.SendAsync(HttpMethod.Post, leader.ApiUrl + "/operations", new JsonObject { ["kind"] = "promote-cluster" }, Wait.Seconds);
            Assert.True(started.Json?["operation"] is not null, started.Body);
            string? reason = null;
            await Wait.UntilAsync("the operation to end", async () =>
                (reason = (string?)(await leader.GetAsync($"/operations/{started.Json!["operation"]!["id"]}")).Json?["result"]) is { Length: > 0 });
            return reason;
        }
    });

    [Fact]
    public Task A_forced_promotion_warns_of_an_unreadable_archive() => BehindArchiveAsync(["restore-unreachable"], async (second, _, _) =>
    {
        Printed promotion = await second.CommandAsync("promote-cluster", SecondSite.Scope, "--force");

        Assert.True(promotion.ExitCode == 0 && promotion.Error.Contains("data loss is possible", StringComparison.Ordinal), promotion.ToString());
    });

    /// <summary>Runs a scenario on a standby cluster whose remote primary is lost, and whose last 200 rows are only in the archive.</summary>
    private static Task BehindArchiveAsync(string[] gates, Func<TestCluster, TestNode, GatedArchive, Task> scenario) => GatedArchive.RunAsync(
        ClusterOptions.Calm with { DataNodes = 1 }, restores: false, async (first, archive) =>
        {
            JsonObject section = SecondSite.Behind(first);
            await using var second = new TestCluster(SecondSite.Options(section, nodes: 1));
            await second.RunAsync(async () =>
            {
                second.StartAll();
                TestNode leader = await second.StandbyLeaderAsync(), remote = await first.PrimaryAsync();
                await second.ConfigureAsync($$"""{"ttl": 12, "standby_cluster": {"host": null, "port": null, "restore_command": "{{archive.RestoreCommand}}"} }""");
                await Wait.UntilAsync("streaming to end", async () => await leader.TrySqlAsync("SHOW primary_conninfo") is ""
                    && await remote.TrySqlAsync("SELECT count(*) FROM pg_stat_replication") is 0L);
                Array.ForEach(gates, archive.Close);
                await archive.HasAsync(await GatedArchive.WriteAsync(remote, 2));
                remote.Crash();
                await scenario(second, leader, archive);
            });
        });

    /// <summary>Stops the standbys, archives three segments, loses the primary, and lets the standbys start behind a gate.</summary>
    private static async Task<TestNode> LoseAfterArchivingAsync(TestCluster cluster, GatedArchive archive, string gate)
    {
        TestNode old = await cluster.PrimaryAsync();
        TestNode[] standbys = [.. cluster.DataNodes.Where(node => node != old)];
        await old.SqlAsync("CHECKPOINT");
        await cluster.CaughtUpAsync();
        foreach (TestNode standby in standbys) Assert.Equal(0, (await cluster.CommandAsync("fence", standby.Name, "--force")).ExitCode);
        await archive.HasAsync(await GatedArchive.WriteAsync(old, 3));
        string end = await old.SqlAsync<string>("SELECT pg_current_wal_lsn()::text");
        await Wait.UntilAsync("the lease to have the last position", async () =>
            await old.SqlAsync($"SELECT '{(await cluster.StateAsync())["lifecycle"]!["lease"]!["last_lsn"]}'::pg_lsn >= '{end}'") is true);
        archive.Close(gate);
        old.Crash();
        foreach (TestNode standby in standbys)
            await Wait.UntilAsync($"{standby.Name} to be unfenced", async () => (await cluster.CommandAsync("unfence", standby.Name)).ExitCode == 0);
        return old;
    }
}
