using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A permanent logical slot on a replica that streams from a member with nofailover.</summary>
public sealed class CascadingFeedTests
{
    [Fact]
    public async Task The_copy_advances_without_a_quorum_and_continues_the_feed_after_a_switchover()
    {
        await using TestCluster cluster = new(new() { RaftProxies = true, Ttl = 15 });
        JsonNode dynamic = cluster.Document["bootstrap"]!["dcs"]!, parameters = dynamic["postgresql"]!["parameters"]!;
        (parameters["wal_level"], parameters["wal_receiver_status_interval"], dynamic["failsafe_mode"]) = ("logical", 1, true);
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync(), relay = await cluster.ReplicaAsync();
            TestNode cascaded = cluster.DataNodes.Single(node => node != primary && node != relay);
            await TagAsync(relay, new() { ["nofailover"] = true });
            await TagAsync(cascaded, new() { ["replicatefrom"] = relay.Name });
            await SlotAsync(relay, cascaded.Name, "active");
            await primary.SqlAsync("CREATE TABLE t (id int)");
            ApiAnswer answer = await cluster.PatchConfigAsync(
                JsonNode.Parse("""{"slots": {"feed": {"type": "logical", "database": "postgres", "plugin": "test_decoding"}}}""")!);
            Assert.True(answer.Status == 200, answer.Body);
            await Wait.UntilAsync("a ready copy", async () => (await cascaded.GetAsync("/slots")).Json?["slots"] is JsonArray slots
                && slots.Any(static slot => (string?)slot!["name"] == "feed" && (bool?)slot["ready"] == true));
            await SlotAsync(primary, relay.Name, "catalog_xmin IS NOT NULL");
            await cluster.WholeAsync();
            await Wait.UntilAsync("the topology", async () => (await primary.GetAsync("/failsafe")).Json is JsonObject { Count: 3 });

            foreach (TestNode node in cluster.Nodes) node.RaftProxy!.Cut(true);
            await Wait.UntilAsync("failsafe mode", IsFailsafeAsync);
            object? position = await primary.SqlAsync("INSERT INTO t VALUES (1) RETURNING pg_current_wal_insert_lsn()::text");
            Assert.Equal("1", await ConsumeAsync(primary));
            await SlotAsync(cascaded, "feed", $"confirmed_flush_lsn > '{position}'");
            await SlotAsync(primary, cascaded.Name, $"NOT active AND restart_lsn > '{position}'");
            foreach (TestNode node in cluster.Nodes) node.RaftProxy!.Cut(false);
            await Wait.UntilAsync("failsafe mode to end", async () => !await IsFailsafeAsync());
            await cluster.WholeAsync();

            await primary.SqlAsync("INSERT INTO t VALUES (2)");
            await Wait.UntilAsync("the switchover", async () =>
                await cascaded.IsPrimaryAsync() || (await primary.AskForSwitchoverAsync(cascaded, Wait.Seconds)).Status == 200);
            await Wait.UntilAsync("the promotion", cascaded.IsPrimaryAsync);
            await cascaded.SqlAsync("INSERT INTO t VALUES (3)");
            Assert.Equal("2 3", await ConsumeAsync(cascaded));

            async Task<bool> IsFailsafeAsync() => (bool?)(await primary.GetAsync("/patroni")).Json?["failsafe_mode_is_active"] == true;
        });

        async Task TagAsync(TestNode node, JsonObject tags)
        {
            cluster.Document["nodes"]![node.Name]!["tags"] = tags;
            cluster.WriteFile();
            Assert.Equal(202, (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reload")).Status);
        }
    }

    private static Task<object?> ConsumeAsync(TestNode node) => node.SqlAsync(
        "SELECT string_agg(right(data, 1), ' ') FROM pg_logical_slot_get_changes('feed', NULL, NULL) WHERE data LIKE 'table public.t:%'");

    private static Task SlotAsync(TestNode node, string slot, string condition) => Wait.UntilAsync($"slot {slot} on {node.Name}: {condition}",
        async () => await node.TrySqlAsync($"SELECT {condition} FROM pg_replication_slots WHERE slot_name = '{slot}'") is true);
}
