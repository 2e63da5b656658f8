using System.Globalization;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Restarts that operators ask for, now and for a time.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class RestartTests(SharedCluster shared, ITestOutputHelper output)
{
    /// <summary>What an answer says is true when it arrives: whoever asks next sees the same.</summary>
    [Fact]
    public Task A_restart_answers_when_the_node_answers_again_in_its_role() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        TestNode replica = await cluster.ReplicaAsync();
        string epoch = await cluster.EpochAsync();
        foreach ((TestNode node, string check) in new[] { (primary, "/primary"), (replica, "/replica"), (primary, "/primary") })
        {
            string before = await StartedAsync(node);
            ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", seconds: Wait.Seconds);
            ApiAnswer next = await node.GetAsync(check);
            Assert.Equal((200, "restarted successfully"), (answer.Status, answer.Body));
            Assert.True(next.Status == 200, $"{check} of {node.Name} after its restart: {next}");
            Assert.NotEqual(before, (string?)next.Json!["postmaster_start_time"]);
        }
        Assert.Equal(epoch, await cluster.EpochAsync());
    });

    /// <summary>PostgreSQL restarted, its agent killed and started, and again: RESTARTS (8) says how often.</summary>
    [Fact]
    public Task One_restart_after_another_moves_nothing() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        string epoch = await cluster.EpochAsync();
        int rounds = int.Parse(Environment.GetEnvironmentVariable("RESTARTS") ?? "8", CultureInfo.InvariantCulture);
        for (int round = 1; round <= rounds; round++)
        {
            ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, primary.ApiUrl + "/restart", seconds: Wait.Seconds);
            Assert.True(answer.Status == 200, $"restart {round}: {answer}");
            int postmaster = primary.PostmasterId();
            primary.KillAgent();
            primary.Start();
            await Wait.UntilAsync("the new agent to lead", () => primary.IsPrimaryAsync());
            Assert.Equal(postmaster, primary.PostmasterId());
            // The inherited lease passes the health check before the agent has heard from the Raft group.
            await Wait.UntilAsync("the new agent to catch up",
                async () => (string?)(await primary.GetAsync("/patroni")).Json?["raft"]?["rule"] == "leader.steady");
        }
        await cluster.WholeAsync();
        Assert.Equal(epoch, await cluster.EpochAsync());
    });

    /// <summary>
    /// Every agent dies once, and with the one of the Raft leader the group changes its leader. Afterwards one schedule is deleted, one node is restarted
    /// otherwise, and the third keeps its schedule.
    /// </summary>
    [Fact]
    public Task Scheduled_restarts_outlive_every_agent() => shared.RunAsync(async cluster =>
    {
        TestNode[] nodes = [.. cluster.DataNodes];
        foreach (TestNode node in nodes)
        {
            Assert.Equal((202, "Restart scheduled"), Brief(await ScheduleAsync(node, DateTimeOffset.UtcNow.AddHours(1))));
            Assert.Equal((409, "Another restart is already scheduled"), Brief(await ScheduleAsync(node, DateTimeOffset.UtcNow.AddHours(2))));
        }
        await RestartAgentsAsync(cluster);
        foreach (TestNode node in nodes) Assert.NotNull((await node.GetAsync("/patroni")).Json!["scheduled_restart"]?["schedule"]);

        Assert.Equal((200, "scheduled restart deleted"), Brief(await Rest.SendAsync(HttpMethod.Delete, nodes[0].ApiUrl + "/restart")));
        Assert.Equal((404, "no restarts are scheduled"), Brief(await Rest.SendAsync(HttpMethod.Delete, nodes[0].ApiUrl + "/restart")));
        Assert.Equal((200, "restarted successfully"), Brief(await Rest.SendAsync(HttpMethod.Post, nodes[1].ApiUrl + "/restart", seconds: Wait.Seconds)));
        await Wait.UntilAsync("the schedule of the node restarted otherwise to be dropped",
            async () => (await nodes[1].GetAsync("/patroni")).Json is { } json && json["scheduled_restart"] is null);
        Assert.NotNull((await nodes[2].GetAsync("/patroni")).Json!["scheduled_restart"]);
        Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Delete, nodes[2].ApiUrl + "/restart")).Status);
        await cluster.WholeAsync();
    });

    [Fact]
    public Task A_scheduled_restart_of_the_primary_is_done_once_and_not_before_its_time() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        string started = await StartedAsync(primary), epoch = await cluster.EpochAsync();
        long events = await primary.LastEventAsync();
        DateTimeOffset at = DateTimeOffset.UtcNow.AddSeconds(8);
        Assert.Equal((202, "Restart scheduled"), Brief(await ScheduleAsync(primary, at)));
        primary.KillAgent();
        primary.Start();

        await Wait.UntilAsync("the scheduled restart", async () => await StartedAsync(primary) != started);
        string restarted = await StartedAsync(primary);
        await Wait.UntilAsync("no restart to be scheduled any more",
            async () => (await primary.GetAsync("/patroni")).Json is { } json && json["scheduled_restart"] is null);
        await cluster.WholeAsync();
        Assert.Equal((restarted, epoch), (await StartedAsync(primary), await cluster.EpochAsync()));
        long lateMs = await primary.EventTimeAsync(events, "member_changed",
            change => (string?)change["node"] == primary.Name && (string?)change["state"] == "Restarting")
            - at.ToUnixTimeMilliseconds();
        // It begins with a checkpoint, during which the primary serves as before.
        Assert.InRange(lateMs, -1, Wait.Seconds * 1000);
        output.WriteLine($"the scheduled restart stopped PostgreSQL {lateMs} ms after its time");
    });

    /// <summary>One after the other, so that the lease outlives them all.</summary>
    private static async Task RestartAgentsAsync(TestCluster cluster)
    {
        foreach (TestNode node in cluster.Nodes)
        {
            node.KillAgent();
            node.Start();
            await cluster.WholeAsync();
        }
    }

    private static (int, string) Brief(ApiAnswer answer) => (answer.Status, answer.Body);

    private static Task<ApiAnswer> ScheduleAsync(TestNode node, DateTimeOffset at) => Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart",
        new JsonObject { ["schedule"] = at.ToString("yyyy-MM-dd'T'HH:mm:ss.fffzzz", CultureInfo.InvariantCulture) });

    /// <summary>A node does not tell it while its PostgreSQL cannot be asked, as in a moment in which a busy machine stands still.</summary>
    private static Task<string> StartedAsync(TestNode node) =>
        Wait.ForAsync($"{node.Name} to tell when PostgreSQL started", async () => (string?)(await node.GetAsync("/patroni")).Json?["postmaster_start_time"]);

    [Fact]
    public Task A_stale_socket_lock_whose_process_id_is_in_use_does_not_block_the_start() => shared.RunAsync(async cluster =>
    {
        TestNode replica = await cluster.ReplicaAsync();
        int postmaster = replica.PostmasterId();
        File.WriteAllText(Path.Combine(cluster.Root, $".s.PGSQL.{replica.PostgresPort}.lock"), $"{Environment.ProcessId}\n{replica.DataDirectory}\n");

        ProcessControl.Signal(postmaster, ProcessControl.SigKill);

        await Wait.UntilAsync("a new server", async () =>
            await replica.PassesAsync("/replica") && ProcessControl.PostmasterOf(replica.DataDirectory) is { } pid && pid != postmaster);
        await cluster.WholeAsync();
    });
}
