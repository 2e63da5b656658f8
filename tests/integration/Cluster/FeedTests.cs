using System.Diagnostics;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using static Patroni.Raft.IntegrationTests.Cluster.Harness.FeedCluster;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// Consumers of permanent logical slots get every change through switchovers and the death of a primary, each once, and nothing that the database then lacks.
/// </summary>
public sealed class FeedTests
{
    private const string Copied = "slot_type = 'logical' AND NOT temporary AND synced AND invalidation_reason IS NULL";
    private const int PromptSeconds = 40;

    [Theory]
    [InlineData(17)]
    [InlineData(19)]
    public async Task A_change_feed_goes_on_after_switchovers_and_after_a_kill(int major)
    {
        await using TestCluster cluster = Prepare(await OtherPostgres.BinariesAsync(major), ["feed"]);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode first = await cluster.PrimaryAsync(), second = await cluster.ReplicaAsync();
            await UntilAsync(first, "the slot", "failover AND confirmed_flush_lsn IS NOT NULL", 1);
            // As Patroni makes them.
            await first.SqlAsync("SELECT pg_create_logical_replication_slot('tool', 'test_decoding')");
            await first.SqlAsync("CREATE TABLE written (id bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp())");
            string received = Path.Combine(cluster.Root, "received");
            using Process tool = await ReceiveChangesAsync(cluster, "tool", received);
            try
            {
                await using var reader = new FeedReader(cluster, "feed");
                await using Writer writer = await Writer.StartAsync(cluster);
                ApiAnswer answer = await cluster.PatchConfigAsync(
                    JsonNode.Parse("""{"slots": {"tool": {"type": "logical", "database": "postgres", "plugin": "test_decoding"}}}""")!);
                Assert.True(answer.Status == 200, answer.Body);
                await CopiedAsync(cluster, Copied, 2);
                await UntilAwaitedAsync(first, 2);

                second = await SwitchAsync(cluster, second, "feed", "tool");
                await writer.MoreAsync(50);
                await cluster.WholeAsync();
                // The former primary has slots of its own that are in the way of the copies.
                await CopiedAsync(cluster, Copied, 2);
                await UntilAwaitedAsync(second, 2);

                first = await SwitchBesideHungStandbyAsync(cluster, writer, first);
                await CopiedAsync(cluster, Copied, 2);
                await UntilAwaitedAsync(first, 2);

                first.Crash();
                await Wait.UntilAsync("another primary", async () => await cluster.PrimaryAsync() != first);
                await writer.MoreAsync(50);
                first.Start();
                await cluster.WholeAsync();
                await CopiedAsync(cluster, Copied, 2);
                // An insert whose client went away may be committed after the rows were read.
                await writer.PauseAsync();
                await writer.StopAsync();

                long[] written = await WrittenAsync(await cluster.PrimaryAsync());
                await Wait.UntilAsync("the last change", () => reader.Rows.LastOrDefault() == written[^1]);
                Assert.Equal(written, reader.Rows);
                // pg_recvlogical asks from where the slot is, and that may be a little before what it has.
                await Wait.UntilAsync("the last change in the file", () => Received(received).LastOrDefault() == written[^1]);
                Assert.Equal(written, Received(received).Distinct().Order());
            }
            finally
            {
                tool.Kill();
                await tool.WaitForExitAsync();
            }
            await TakenOutAsync(cluster);
            foreach (TestNode node in cluster.DataNodes)
                await Wait.UntilAsync($"{node.Name} to copy no more", async () => (string?)await node.TrySqlAsync("SHOW sync_replication_slots") == "off");
        });
    }

    /// <summary>Before version 17 consumers do not wait for standbys, so the primary is killed when they have what these have.</summary>
    [Fact]
    public async Task Before_version_17_the_agent_copies_the_slots()
    {
        await using TestCluster cluster = Prepare(await OtherPostgres.BinariesAsync(15), ["feed"]);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode first = await cluster.PrimaryAsync(), second = await cluster.ReplicaAsync();
            await UntilAsync(first, "the slot", "confirmed_flush_lsn IS NOT NULL", 1);
            await using (var reader = new FeedReader(cluster, "feed"))
            {
                await using Writer writer = await Writer.StartAsync(cluster);
                second = await SwitchAsync(cluster, second, "feed");
                await writer.MoreAsync(50);
                await cluster.WholeAsync();
                await ReadyAsync(cluster, "feed");
                await writer.PauseAsync();
                await writer.StopAsync();
                await cluster.CaughtUpAsync();
                long[] written = await WrittenAsync(second);
                await Wait.UntilAsync("the last change", () => reader.Rows.LastOrDefault() == written[^1]);
                Assert.Equal(written, reader.Rows);

                second.Crash();
                TestNode third = await cluster.PrimaryAsync();
                await third.SqlAsync("INSERT INTO written SELECT generate_series(1000001, 1000100)");
                await Wait.UntilAsync("the changes after the kill", () => reader.Rows.LastOrDefault() == 1_000_100);
                Assert.Equal(await WrittenAsync(third), reader.Rows);
                // The cluster cannot tell this crash from a partition, in which the consumer would have read on.
                await Wait.UntilAsync("an event that names the slot", async () => (await cluster.CommandAsync("events")).Output.Split('\n')
                    .Any(line => line.Contains("slot feed", StringComparison.Ordinal) && line.Contains(third.Name, StringComparison.Ordinal)
                        && line.Contains("may have been behind its consumer", StringComparison.Ordinal)));
                // Tells the primary's slot that it needs less, behind the last change that its consumer confirms, and nobody writes another.
                await third.SqlAsync("CHECKPOINT");
                second.Start();
                await cluster.WholeAsync();
                await ReadyAsync(cluster, "feed");
            }
            await TakenOutAsync(cluster);
        });
    }

    /// <summary>
    /// One of the consumers confirms changes only, and never the end of the WAL, for which PostgreSQL would wait with its shutdown until somebody kills it.
    /// </summary>
    /// <returns>The new primary: another than the candidate, when that did not answer in time.</returns>
    private static async Task<TestNode> SwitchAsync(TestCluster cluster, TestNode candidate, params string[] slots)
    {
        // The command warns by what the members report.
        await ReadyAsync(cluster, slots);
        Printed moved = await cluster.CommandAsync("switchover", "--candidate", candidate.Name, "--force");
        Assert.True(moved.ExitCode == 0, moved.Error + moved.Output);
        Assert.DoesNotContain("logical replication slot", moved.Error + moved.Output);
        return await cluster.PrimaryAsync();
    }

    /// <summary>
    /// PostgreSQL does not write its shutdown checkpoint while a consumer lacks changes that an awaited standby does not have, and one that hangs is given up
    /// after wal_sender_timeout only, a minute.
    /// </summary>
    private static async Task<TestNode> SwitchBesideHungStandbyAsync(TestCluster cluster, Writer writer, TestNode candidate)
    {
        TestNode primary = await cluster.PrimaryAsync(), third = cluster.DataNodes.First(node => node != primary && node != candidate);
        IReadOnlyList<int> hung = third.PostgresProcesses;
        foreach (int process in hung) ProcessControl.Signal(process, ProcessControl.SigStop);
        try
        {
            await writer.MoreAsync(50);
            ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, primary.ApiUrl + "/switchover",
                new JsonObject { ["leader"] = primary.Name, ["candidate"] = candidate.Name }, Wait.Seconds);
            Assert.True(answer.Status == 200, answer.ToString());
            await writer.MoreAsync(50, PromptSeconds);
        }
        finally
        {
            foreach (int process in hung) ProcessControl.Signal(process, ProcessControl.SigCont);
        }
        await cluster.WholeAsync();
        return await cluster.PrimaryAsync();
    }

    /// <summary>With the last entry everything ends that was done for them: the slots, and their copies.</summary>
    private static async Task TakenOutAsync(TestCluster cluster)
    {
        ApiAnswer answer = await cluster.PatchConfigAsync(JsonNode.Parse("""{"postgresql": {"parameters": {"wal_level": null}}}""")!);
        Assert.Contains("cannot be changed while the logical slot feed", answer.Body);
        answer = await cluster.PatchConfigAsync(JsonNode.Parse("""{"slots": null}""")!);
        Assert.True(answer.Status == 200, answer.Body);
        foreach (TestNode node in cluster.DataNodes) await UntilAsync(node, "no logical slot", "slot_type = 'logical'", 0);
    }

    private static async Task CopiedAsync(TestCluster cluster, string condition, long count)
    {
        TestNode primary = await cluster.PrimaryAsync();
        foreach (TestNode node in cluster.DataNodes.Where(node => node != primary)) await UntilAsync(node, "the copies", condition, count);
    }

    private static Task UntilAwaitedAsync(TestNode primary, int standbys) => Wait.UntilAsync($"{primary.Name} to wait for {standbys} standbys", async () =>
        await primary.TrySqlAsync("SHOW synchronized_standby_slots") is string names
        && names.Split(',', StringSplitOptions.RemoveEmptyEntries).Length == standbys);

    private static Task UntilAsync(TestNode node, string what, string condition, long count) => Wait.UntilAsync($"{node.Name}: {what}", async () =>
        await node.TrySqlAsync($"SELECT count(*) FROM pg_replication_slots WHERE {condition}") is long found && found == count);
}
