using System.Data;
using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>What a cluster from <c>init</c> does for the kinds of data that replication alone does not protect.</summary>
public sealed class ProfileDataTests
{
    private const string Shop = "The Shop";

    [Fact]
    public Task Data_is_protected_or_its_loss_is_announced() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. a.Options]));
        await cluster.SetAsync(a, "ttl=60", "manage_subscriptions=true", "postgresql.parameters.wal_level=logical");
        await a.SqlAsync($"CREATE DATABASE \"{Shop}\"");
        await InShopAsync(a, "CREATE UNLOGGED TABLE cache AS SELECT 1 AS id");

        // A restart in place keeps unlogged tables.
        Assert.DoesNotContain("unlogged", (await cluster.MustAsync("restart", "--rolling", "--force", "-c", a.File)).Error);
        Assert.Equal("1", await InShopAsync(a, "SELECT count(*) FROM cache"));
        await cluster.MustAsync(["join", token, .. b.Options]);
        await b.IsQuorumStandbyAsync();

        await CheckStandbyQueryAsync(a, b);
        await CheckUnloggedTablesAsync(cluster, a, b);
        await CheckSubscriptionAsync(cluster, b, a);
    });

    /// <summary>
    /// The transaction is that of pg_dump. Replay passes the vacuum without a conflict, so its length does not matter.
    /// </summary>
    private static async Task CheckStandbyQueryAsync(SetupNode primary, SetupNode standby)
    {
        await primary.SqlAsync("CREATE TABLE counters AS SELECT 0 AS hits FROM generate_series(1, 100)");
        await AwaitReplayAsync();
        await Wait.UntilAsync("the standby's feedback",
            async () => await primary.SqlAsync("SELECT count(xmin) FROM pg_replication_slots") == "1");
        await using var dump = new NpgsqlConnection(
            $"Host={standby.Address};Port={standby.Port};Pooling=false;Username=postgres;Password={PasswordOf(standby)}");
        await dump.OpenAsync();
        await using NpgsqlTransaction snapshot = await dump.BeginTransactionAsync(IsolationLevel.RepeatableRead);
        await using var read = new NpgsqlCommand("SELECT sum(hits) FROM counters", dump);
        Assert.Equal(0L, await read.ExecuteScalarAsync());

        await primary.SqlAsync("UPDATE counters SET hits = hits + 1");
        await primary.SqlAsync("VACUUM counters");
        await AwaitReplayAsync();

        Assert.Equal(0L, await read.ExecuteScalarAsync());

        async Task AwaitReplayAsync()
        {
            string? end = await primary.SqlAsync("SELECT pg_logical_emit_message(true, 'test', '')::text");
            await Wait.UntilAsync("the replay",
                async () => await standby.SqlAsync($"SELECT pg_last_wal_replay_lsn() >= '{end}'") == "True");
        }
    }

    private static async Task CheckUnloggedTablesAsync(SetupCluster cluster, SetupNode primary, SetupNode standby)
    {
        string[][] plans =
        [
            ["switchover", "--check"], ["switchover", "--make-synchronous", "--check"], ["restart", "--rolling", "--check"],
            ["switchover", "--force"],
        ];
        foreach (string[] plan in plans)
        {
            Printed printed = await cluster.MustAsync([.. plan, "-c", primary.File]);
            Assert.Contains("unlogged tables: \"The Shop\".public.cache.", printed.Output + printed.Error);
        }
        Assert.Equal("0", await InShopAsync(standby, "SELECT count(*) FROM cache"));
        await primary.IsQuorumStandbyAsync();
    }

    /// <summary>The publisher is another database of the same server. Its commits do not wait for the standby.</summary>
    private static async Task CheckSubscriptionAsync(SetupCluster cluster, SetupNode primary, SetupNode standby)
    {
        await cluster.SetAsync(primary, "synchronous_mode_strict=true");
        await primary.SqlAsync("CREATE TABLE sent (id int PRIMARY KEY); CREATE PUBLICATION feed FOR TABLE sent");
        await primary.SqlAsync("SELECT 1 FROM pg_create_logical_replication_slot('feed', 'pgoutput')");
        await InShopAsync(primary, "CREATE TABLE sent (id int PRIMARY KEY)");
        await InShopAsync(primary, $"CREATE SUBSCRIPTION \"My Feed\" CONNECTION '{ConnectionString(primary)}' PUBLICATION feed "
            + "WITH (create_slot = false, slot_name = feed, copy_data = false)");

        JsonNode altered = await Wait.ForAsync("the event", async () =>
            (await standby.GetAsync("/events")).Json!["events"]!.AsArray().Select(static record => record!["event"]!)
                .SingleOrDefault(static one => (string?)one["type"] == "subscription_altered"));
        Assert.Equal(("\"The Shop\"", "\"My Feed\""), ((string?)altered["database"], (string?)altered["subscription"]));

        await standby.StopAsync();
        string? before = await primary.SqlAsync(
            "SET synchronous_commit = local; INSERT INTO sent VALUES (1) RETURNING pg_current_wal_insert_lsn()::text");
        await Wait.UntilAsync("the worker to wait for the standby", async () => await primary.SqlAsync(
            "SELECT wait_event FROM pg_stat_activity WHERE pid IN (SELECT pid FROM pg_stat_subscription)") == "SyncRep");
        Assert.Equal("True", await primary.SqlAsync(
            $"SELECT confirmed_flush_lsn <= '{before}' FROM pg_replication_slots WHERE slot_name = 'feed'"));
    }

    private static string ConnectionString(SetupNode node) =>
        $"host={node.Address} port={node.Port} dbname=postgres user=postgres password={PasswordOf(node)}";

    private static Task<string?> InShopAsync(SetupNode node, string sql) =>
        node.SqlAsync(sql, $"Database={Shop};Username=postgres;Password={PasswordOf(node)}");

    private static string? PasswordOf(SetupNode node) => node.Configuration.Postgresql!.Superuser.Password;
}
