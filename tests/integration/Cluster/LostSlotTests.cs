using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A member was away for longer than the primary kept WAL for it.</summary>
public sealed class LostSlotTests
{
    [Fact]
    public async Task A_replica_whose_WAL_is_gone_says_so_and_what_to_do_and_streams_again_after_that()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2, Witness = true });
        JsonNode parameters = cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!;
        (parameters["max_slot_wal_keep_size"], parameters["wal_keep_size"]) = ("1MB", "16MB");
        // The diagnosis must not depend on an English log. LANGUAGE selects the translation without an installed locale.
        parameters["lc_messages"] = "C.UTF-8";
        foreach (TestNode node in cluster.DataNodes) node.Prefix = ["env", "LANGUAGE=de"];
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            (TestNode primary, TestNode replica) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
            // At the very end of a segment its name would be that of the one before.
            await primary.SqlAsync("SELECT pg_logical_emit_message(true, 'begin', 'x')");
            string needed = (string)(await primary.SqlAsync("SELECT pg_walfile_name(pg_current_wal_lsn())"))!;
            // The witness keeps the quorum, and with it the primary.
            replica.Crash();
            await Wait.UntilAsync("the WAL to be removed", async () =>
            {
                await primary.SqlAsync("SELECT pg_logical_emit_message(true, 'fill', 'x'), pg_switch_wal()");
                await primary.SqlAsync("CHECKPOINT");
                return !File.Exists(Path.Combine(primary.DataDirectory, "pg_wal", needed));
            });
            replica.Start();
            await Wait.UntilAsync("the replica to say what is missing", async () =>
                ((string?)(await replica.GetAsync("/patroni")).Json?["raft"]?["note"] ?? "")
                    .Contains($"{primary.Name} has already removed WAL segment", StringComparison.Ordinal));
            await Wait.UntilAsync("the list to say what to do",
                async () => (await cluster.CommandAsync("list")).Output.Contains("reinitialize", StringComparison.Ordinal));

            Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Post, replica.ApiUrl + "/reinitialize")).Status);
            await cluster.WholeAsync();
            // One that was lost would never keep WAL again.
            await Wait.UntilAsync("its slot to keep WAL", async () =>
                (long)(await primary.SqlAsync("SELECT count(*) FROM pg_replication_slots WHERE active AND wal_status <> 'lost'"))! == 1);
        });
    }
}
