using System.Diagnostics;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Replication slots live as long as somebody needs them, and a consumer outside of the cluster goes on after a switchover where it was.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class SlotTests(SharedCluster shared)
{
    [Fact]
    public Task A_consumer_goes_on_after_a_switchover_and_nothing_else_stays_behind() => shared.RunAsync(async cluster =>
    {
        (TestNode old, TestNode next) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
        await PatchAsync(cluster, """{"slots": {"archive": 0}, "postgresql": {"parameters": {"hot_standby_feedback": "on", "wal_receiver_status_interval": "1s"}}}""");
        foreach (TestNode node in cluster.DataNodes) await UntilSlotsAsync(node, "the permanent slot", "slot_name = 'archive' AND restart_lsn IS NOT NULL", 1);
        string received = Directory.CreateDirectory(Path.Combine(cluster.Root, "received")).FullName;
        using Process receiver = await FeedCluster.ReceiveWalAsync(cluster, "archive", received);
        try
        {
            await old.SqlAsync("SELECT pg_create_physical_replication_slot('mine', true)");
            (string first, string end) = await FillAsync(old);
            await Wait.UntilAsync("the consumer to have the WAL", () => File.Exists(Path.Combine(received, first)));
            await MovedAlongAsync(cluster, old, end);
            // The members' feedback holds the primary's vacuum while they stream from it, and must not when they do no longer.
            await UntilSlotsAsync(old, "the members' feedback", "xmin IS NOT NULL", 2);
            Printed moved = await cluster.CommandAsync("switchover", "--candidate", next.Name, "--force");
            Assert.True(moved.ExitCode == 0, moved.Error + moved.Output);
            await UntilSlotsAsync(old, "its slots to let vacuum go", "xmin IS NOT NULL", 0);

            // Another than the candidate, when that did not answer in time.
            next = await cluster.PrimaryAsync();
            // What the former primary kept for others it would ask the new one to keep.
            long begun = (long)(await next.SqlAsync("SELECT txid_current()"))!;
            await UntilSlotsAsync(next, "vacuum to wait for no old transaction", $"xmin::text::bigint > {begun} AND txid_current() > {begun}", 2);
            (string second, end) = await FillAsync(next);
            await Wait.UntilAsync("the consumer to have the new primary's WAL", () => File.Exists(Path.Combine(received, second)));
            await cluster.WholeAsync();
            await MovedAlongAsync(cluster, next, end);
            Printed dropped = await cluster.CommandAsync("slots", "--drop", "mine", "--force");
            Assert.True(dropped.ExitCode == 0, dropped.Error + dropped.Output);
            // Each node tells what it saw at its last look.
            await Wait.UntilAsync("nobody to tell of it any more", async () =>
                await cluster.CommandAsync("slots") is { ExitCode: 0 } told && !told.Output.Contains("mine", StringComparison.Ordinal));
        }
        finally
        {
            receiver.Kill();
            await PatchAsync(cluster, """{"slots": null, "postgresql": {"parameters": {"hot_standby_feedback": null, "wal_receiver_status_interval": null}}}""");
        }
        foreach (TestNode node in cluster.DataNodes) await UntilSlotsAsync(node, "only the others' slots", "true", 2);
    });

    private static async Task PatchAsync(TestCluster cluster, string patch)
    {
        ApiAnswer answer = await cluster.PatchConfigAsync(JsonNode.Parse(patch)!);
        Assert.True(answer.Status == 200, answer.Body);
    }

    private static Task UntilSlotsAsync(TestNode node, string what, string condition, long count) => Wait.UntilAsync($"{node.Name}: {what}", async () =>
        await node.TrySqlAsync($"SELECT count(*) FROM pg_replication_slots WHERE {condition}") is long found && found == count);

    /// <summary>Writes to the end of a segment, and says which that was, and where the WAL ends now.</summary>
    private static async Task<(string Segment, string End)> FillAsync(TestNode primary)
    {
        string segment = (string)(await primary.SqlAsync("SELECT pg_walfile_name(pg_logical_emit_message(true, 'fill', 'x'))"))!;
        await primary.SqlAsync("SELECT pg_switch_wal()");
        return (segment, (string)(await primary.SqlAsync("SELECT pg_logical_emit_message(true, 'after', 'x')::text"))!);
    }

    /// <summary>The replicas' copies of the permanent slot come to where the primary's is, and never beyond.</summary>
    /// <param name="cluster">The cluster.</param>
    /// <param name="primary">Its primary.</param>
    /// <param name="end">
    /// The consumer gets everything up to there. Before it has, the copies may be beyond it: they begin at a checkpoint (and are not ready), and it begins anew
    /// with the first byte of a segment whenever it connects.
    /// </param>
    private static async Task MovedAlongAsync(TestCluster cluster, TestNode primary, string end)
    {
        const string At = "SELECT restart_lsn::text FROM pg_replication_slots WHERE slot_name = 'archive'";
        await UntilSlotsAsync(primary, "the consumer to come to the end", $"slot_name = 'archive' AND restart_lsn >= '{end}'", 1);
        string reached = (string)(await primary.SqlAsync(At))!;
        foreach (TestNode replica in cluster.DataNodes.Where(node => node != primary))
        {
            await Wait.UntilAsync($"{replica.Name} to move its copy of the slot", async () =>
                await replica.TrySqlAsync($"SELECT restart_lsn >= '{reached}' FROM pg_replication_slots WHERE slot_name = 'archive'") is true);
            string copy = (string)(await replica.SqlAsync(At))!;
            Assert.True((bool)(await primary.SqlAsync($"SELECT restart_lsn >= '{copy}' FROM pg_replication_slots WHERE slot_name = 'archive'"))!,
                $"{replica.Name} is at {copy}");
        }
    }
}
