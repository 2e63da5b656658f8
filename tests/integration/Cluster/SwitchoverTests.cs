using System.Globalization;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// Planned changes of the primary under write load. Replication is asynchronous: nothing may be lost all the same, because the old primary
/// stops cleanly and its standbys get all of its WAL before another leads.
/// </summary>
[Collection(SharedClusterCollection.Name)]
public sealed class SwitchoverTests(SharedCluster shared)
{
    [Fact]
    public Task Switchover_by_the_API_moves_the_primary_and_loses_no_row() => Moved(async (cluster, old, target) =>
    {
        ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, cluster.Nodes[0].ApiUrl + "/switchover",
            new JsonObject { ["leader"] = old.Name, ["candidate"] = target.Name }, Wait.Seconds);
        Assert.Equal((200, $"Successfully switched over to \"{target.Name}\""), (answer.Status, answer.Body));
    });

    [Fact]
    public Task Switchover_by_the_command_line_moves_the_primary_and_loses_no_row() => Moved(async (cluster, old, target) =>
    {
        Printed result = await cluster.CommandAsync("switchover", "--leader", old.Name, "--candidate", target.Name, "--force");
        Assert.True(result.ExitCode == 0, result.Error + result.Output);
    });

    /// <summary>The checkpoint before a planned stop is there to make the outage short: however long it takes, clients are served meanwhile.</summary>
    [Fact]
    public Task The_primary_serves_its_clients_while_the_checkpoint_before_its_stop_is_written() => Moved(async (cluster, old, target) =>
    {
        int checkpointer = (int)(await old.SqlAsync("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))!;
        ProcessControl.Signal(checkpointer, ProcessControl.SigStop);
        Task<ApiAnswer> asked = Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/switchover",
            new JsonObject { ["leader"] = old.Name, ["candidate"] = target.Name }, Wait.Seconds);
        try
        {
            await Wait.UntilAsync("the checkpoint to be asked for", async () =>
                (long)(await old.SqlAsync("SELECT count(*) FROM pg_stat_activity WHERE query = 'CHECKPOINT' AND state = 'active'"))! == 1);
            long seen = await LastTurnAsync();
            await Wait.UntilAsync("a later turn of its agent", async () => await LastTurnAsync() > seen);
            Assert.Equal(200, (await old.GetAsync("/primary")).Status);
            await old.SqlAsync("SELECT txid_current()");
        }
        finally
        {
            ProcessControl.Signal(checkpointer, ProcessControl.SigCont);
        }
        await asked;

        async Task<long> LastTurnAsync() => (long)(await old.GetAsync("/patroni")).Json!["dcs_last_seen"]!;
    });

    [Fact]
    public async Task A_scheduled_switchover_survives_the_death_of_all_agents_and_fires_on_time()
    {
        // The lease must outlast the start of all agents, however slow that is. Otherwise a failover replaces the switchover.
        int ttl = 0;
        await shared.RunAsync(async cluster =>
        {
            ttl = (int)(await (await cluster.PrimaryAsync()).GetAsync("/config")).Json!["ttl"]!;
            await cluster.SetTtlAsync(300);
        });
        await Scheduled(20, cluster =>
        {
            foreach (TestNode node in cluster.Nodes) node.KillAgent();
            foreach (TestNode node in cluster.Nodes) node.Start();
            return Task.CompletedTask;
        });
        await shared.RunAsync(cluster => cluster.SetTtlAsync(ttl));
    }

    [Fact]
    public Task A_scheduled_switchover_survives_changes_of_the_Raft_leader_and_fires_on_time() => Scheduled(8, async cluster =>
    {
        // Everybody has led once, whoever accepted the request.
        foreach (TestNode node in cluster.Nodes)
        {
            await Wait.UntilAsync($"{node.Name} to lead the group", async () =>
                await cluster.RaftLeaderAsync() == node
                    || ((await cluster.CommandAsync("raft", "transfer", node.Name, "--force")).ExitCode == 0 && await cluster.RaftLeaderAsync() == node));
        }
    });

    [Fact]
    public Task SIGTERM_of_the_primarys_agent_stops_PostgreSQL_and_hands_leadership_over() => shared.RunAsync(async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode old = await cluster.PrimaryAsync();
        old.SignalAgent(ProcessControl.SigTerm);
        Assert.Equal(0, await old.AgentExitAsync());
        Assert.Empty(old.PostgresProcesses);
        await Wait.UntilAsync("another primary", async () => await cluster.PrimaryAsync() != old);
        await writer.MoreAsync(20);
        old.Start();
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Failover_to_a_named_candidate_works_without_a_leader() => shared.RunAsync(async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode old = await cluster.PrimaryAsync();
        TestNode target = await cluster.ReplicaAsync();
        // In pause nobody is elected when the leader goes; an agent that ends leaves a running PostgreSQL, and with it the lease, as they are.
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["pause"] = true })).Status);
        await Wait.UntilAsync("the leader knows of the pause", async () => (bool?)(await old.GetAsync("/patroni")).Json?["pause"] == true);
        ProcessControl.Signal(old.PostmasterId(), ProcessControl.SigInt);
        await Wait.UntilAsync("its agent knows that PostgreSQL stopped", async () => (string?)(await old.GetAsync("/patroni")).Json?["state"] == "stopped");
        old.SignalAgent(ProcessControl.SigTerm);
        Assert.Equal(0, await old.AgentExitAsync());
        await Wait.UntilAsync("no leader", async () => (await cluster.StateAsync())["leader"] is null);

        ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, target.ApiUrl + "/failover", new JsonObject { ["candidate"] = target.Name }, Wait.Seconds);
        Assert.True(answer.Status == 200, answer.ToString());
        Assert.Same(target, await cluster.PrimaryAsync());
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["pause"] = null })).Status);
        old.Start();
        await writer.MoreAsync(20);
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task History_keeps_the_newest_max_timelines_history_changes() => shared.RunAsync(async cluster =>
    {
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["max_timelines_history"] = 2 })).Status);
        for (int i = 0; i < 3; i++)
        {
            TestNode old = await cluster.PrimaryAsync(), target = await cluster.ReplicaAsync();
            // A node streams a moment before the log knows of it.
            await Wait.UntilAsync($"a switchover to {target.Name}", async () =>
                (await Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/switchover", new JsonObject { ["leader"] = old.Name, ["candidate"] = target.Name },
                    Wait.Seconds)).Status == 200);
            await cluster.WholeAsync();
        }
        TestNode primary = await cluster.PrimaryAsync();
        var timeline = (int)(await primary.GetAsync("/patroni")).Json!["timeline"]!;
        var history = (JsonArray)(await primary.GetAsync("/history")).Json!;
        Assert.Equal([timeline - 2, timeline - 1], history.Select(change => (int)change![0]!));
        Assert.Equal(primary.Name, (string?)history[^1]![4]);
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["max_timelines_history"] = null })).Status);
    });

    private Task Scheduled(int seconds, Func<TestCluster, Task> meanwhile) => Moved(async (cluster, old, target) =>
    {
        long events = await old.LastEventAsync();
        DateTimeOffset at = DateTimeOffset.FromUnixTimeSeconds(DateTimeOffset.UtcNow.ToUnixTimeSeconds() + seconds);
        ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/switchover", new JsonObject
        {
            ["leader"] = old.Name, ["candidate"] = target.Name, ["scheduled_at"] = at.ToString("yyyy-MM-dd'T'HH:mm:sszzz", CultureInfo.InvariantCulture),
        });
        Assert.True(answer.Status == 202, answer.ToString());
        await meanwhile(cluster);
        // Before that come a checkpoint, during which the primary serves as before, and its stop.
        long lateMs = await target.EventTimeAsync(events, "vacancy_opened") - at.ToUnixTimeMilliseconds();
        Assert.InRange(lateMs, 0, Wait.Seconds * 1000);
    });

    private Task Moved(Func<TestCluster, TestNode, TestNode, Task> move) => shared.RunAsync(async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        (_, TestNode target) = await cluster.MoveAsync(async (old, candidate) =>
        {
            await move(cluster, old, candidate);
            await Wait.UntilAsync("another primary", async () => await cluster.PrimaryAsync() != old);
            Assert.Same(candidate, await cluster.PrimaryAsync());
        });
        await writer.MoreAsync(20);
        await cluster.VerifyAsync(writer);
        Assert.Same(target, await cluster.PrimaryAsync());
    });
}
