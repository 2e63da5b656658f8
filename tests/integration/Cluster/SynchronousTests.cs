using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Synchronous replication with real PostgreSQL: who is synchronous, what waits, and that no acknowledged row is lost with the primary.</summary>
public sealed class SynchronousTests
{
    [Fact]
    public Task Every_mode_keeps_its_promise_through_one_life_of_a_cluster() => TestCluster.RunAsync(new(), async cluster =>
    {
        await using (Writer writer = await Writer.StartAsync(cluster))
        {
            await SetAsync(cluster, """{"synchronous_mode": true}""");
            TestNode standby = await SynchronousAsync(cluster, "sync_standby", 1);
            await Wait.UntilAsync($"{standby.Name} to know that it is synchronous",
                async () => ((await standby.GetAsync("/sync")).Status, (await standby.GetAsync("/async")).Status) == (200, 503));
            await writer.MoreAsync(20);
            // Its WAL receiver stands still, and PostgreSQL would keep the connection, and let commits wait, for ever.
            await SetAsync(cluster, """{"postgresql": {"parameters": {"wal_sender_timeout": 0}}}""");
            await Wait.UntilAsync("connections without an end",
                async () => (string?)await (await cluster.PrimaryAsync()).TrySqlAsync("SHOW wal_sender_timeout") == "0");
            int receiver = (int)await Wait.ForAsync("its WAL receiver", () => standby.TrySqlAsync("SELECT pid FROM pg_stat_wal_receiver"));
            ProcessControl.Signal(receiver, ProcessControl.SigStop);
            await writer.MoreAsync(20);
            await ToldAsync(cluster, $"{standby.Name} left the set: stopped acknowledging WAL");
            ProcessControl.Signal(receiver, ProcessControl.SigCont);
            await SetAsync(cluster, """{"postgresql": {"parameters": {"wal_sender_timeout": null}}}""");
            standby = await SynchronousAsync(cluster, "sync_standby", 1);
            TestNode old = await cluster.PrimaryAsync();
            old.Crash();
            await Wait.UntilAsync($"{standby.Name} to lead: nobody else has every commit", () => standby.IsPrimaryAsync());
            await writer.MoreAsync(20);
            old.Start();
            await cluster.VerifyAsync(writer);
        }

        await using (Writer writer = await Writer.StartAsync(cluster))
        {
            await SetAsync(cluster, """{"synchronous_mode": "quorum"}""");
            await SynchronousAsync(cluster, "quorum_standby", 2);
            await writer.MoreAsync(20);
            TestNode old = await cluster.PrimaryAsync();
            old.Crash();
            await Wait.UntilAsync("another primary", async () => await cluster.PrimaryAsync() != old);
            await writer.MoreAsync(20);
            old.Start();
            await cluster.VerifyAsync(writer);
        }

        await SetAsync(cluster, """{"synchronous_mode": true, "synchronous_mode_strict": true}""");
        await SynchronousAsync(cluster, "sync_standby", 1);
        TestNode primary = await cluster.PrimaryAsync();
        await primary.SqlAsync("CREATE ROLE hasty; CREATE ROLE careful; ALTER ROLE hasty IN DATABASE postgres SET synchronous_commit = 'OFF'; "
            + "ALTER ROLE careful SET synchronous_commit = remote_apply; ALTER DATABASE template1 SET synchronous_commit = local");
        await Wait.UntilAsync("to be told whose commits do not wait", async () =>
            (await primary.GetAsync("/patroni")).Json?["raft"]?["sync"]?["not_waiting"]?.ToJsonString() == """["database template1","role hasty in database postgres"]""");
        // What people stop in pause stays stopped, and the agents keep the quorum.
        await SetAsync(cluster, """{"pause": true}""");
        await Wait.UntilAsync("every node knows of the pause",
            async () => (await cluster.WhereAsync(async node => (bool?)(await node.GetAsync("/patroni")).Json?["pause"] == true)).Length == 3);
        foreach (TestNode replica in cluster.DataNodes.Where(node => node != primary)) ProcessControl.Signal(replica.PostmasterId(), ProcessControl.SigInt);
        await Wait.UntilAsync("no standby", async () => await primary.TrySqlAsync("SELECT count(*) FROM pg_stat_replication") is 0L);
        Task<object?> waits = primary.SqlAsync("CREATE TABLE waits AS SELECT 1 AS one");
        await Wait.UntilAsync("a commit that waits",
            async () => await primary.TrySqlAsync("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") is 1L);
        await Wait.UntilAsync("the agent says so", async () => (await primary.GetAsync("/patroni")).Json?["raft"]?["sync"]?["blocked_since"] is not null);
        await ToldAsync(cluster, "sync.blocked");
        Assert.False(waits.IsCompleted);
        await SetAsync(cluster, """{"pause": null}""");
        await waits;
        await ToldAsync(cluster, "sync.unblocked");

        await SetAsync(
            cluster,
            """{"synchronous_mode": null, "synchronous_mode_strict": null, "postgresql": {"parameters": {"synchronous_standby_names": "ANY 1 (somebody, *)"}}}""");
        await Wait.UntilAsync("the user's own names",
            async () => (string?)await (await cluster.PrimaryAsync()).TrySqlAsync("SHOW synchronous_standby_names") == "ANY 1 (somebody, *)");
        await Wait.UntilAsync("every node to hear that synchronous mode is over", async () => (await cluster.StateAsync())["sync"]!["leader"] is null);
        await cluster.WholeAsync();
    });

    private static Task ToldAsync(TestCluster cluster, string what) =>
        Wait.UntilAsync($"an event with '{what}'", async () => (await cluster.CommandAsync("events")).Output.Contains(what, StringComparison.Ordinal));

    private static async Task SetAsync(TestCluster cluster, string patch)
    {
        ApiAnswer answer = await cluster.PatchConfigAsync(JsonNode.Parse(patch)!);
        Assert.True(answer.Status == 200, answer.ToString());
    }

    /// <summary>Waits until so many members have a role, and PostgreSQL lets commits wait for them; returns one.</summary>
    private static Task<TestNode> SynchronousAsync(TestCluster cluster, string role, int count) =>
        Wait.ForAsync($"{count} members with the role {role}", async () =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        if ((await primary.GetAsync("/cluster")).Json?["members"] is not JsonArray members) return null;
        string[] names = [.. members.Where(member => (string?)member!["role"] == role).Select(member => (string)member!["name"]!)];
        long? waited = (long?)await primary.TrySqlAsync("SELECT count(*) FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')");
        bool isSet = (int)(await cluster.StateAsync())["sync_set"]!["quorum"]! == count - 1;
        return names.Length == count && waited == count && isSet ? cluster[names[0]] : null;
    });
}
