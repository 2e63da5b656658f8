using System.Text.Json;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Endpoints;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.StateMachine;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary><c>explain</c> and <c>events</c> against the answers that the API really gives for a state.</summary>
public sealed class ExplainTests : IAsyncLifetime
{
    private readonly TestCluster cluster = TestCluster.Led("node0", "node1", "node2");
    private FakeApi api = null!;

    public async Task InitializeAsync()
    {
        api = await FakeApi.StartAsync();
        cluster.Renew(5000);
        cluster.ClockMs += 10_000;
        cluster.Accept(new ExpireLeader(cluster.Lease.Epoch, cluster.Lease.LastRenewalIndex, false, new("node2")));
        cluster.Accept(cluster.Stand("node1", 5000));
        cluster.Accept(cluster.Decline("node2", "nofailover is set"));
        cluster.Promote(2, 1, 5000);
        api.Answers["GET /raft/members"] = (200,
            """{"cluster_id":"c1","members":[{"name":"node0","address":"127.0.0.1:7008","role":"follower","api_url":"http://127.0.0.1:1","data":true,"last_seen_ms":null},{"name":"node1","address":"127.0.0.1:7009","role":"leader","api_url":"URL","data":true,"last_seen_ms":0}]}""");
        api.Answers["GET /patroni"] = (200, """{"raft": {"role": "leader", "term": 3, "leader": "127.0.0.1:7009", "applied_index": 40}}""");
        Publish();
    }

    public async Task DisposeAsync() => await api.DisposeAsync();

    private void Publish()
    {
        api.Answers["GET /state"] = (200, System.Text.Encoding.UTF8.GetString(ApiJson.ToBytes(StateDocument.Build(cluster.State))));
        api.Answers["GET /events"] = (200,
            System.Text.Encoding.UTF8.GetString(
                ApiJson.ToBytes(EventsEndpoints.Build(cluster.State, 0, long.MaxValue))));
    }

    private async Task<string> Run(string commandLine)
    {
        var (code, output, error) = await api.RunAsync(commandLine);
        Assert.Equal((0, ""), (code, error));
        return output;
    }

    [Fact]
    public async Task Since_accepts_the_printed_time_format() => Assert.Equal(
        (0, "", ""), await FakeApi.RunAsync(["events", "--since", "2099-01-01 00:00:00.120 UTC"], url: api.Url));

    [Fact]
    public void The_state_survives_the_way_through_the_API()
    {
        cluster.Accept(cluster.Sync(0, "node2"));
        cluster.Accept(new RequestHandover(HandoverKind.Switchover, new("node1"), new("node2"), 1_790_000_000_000, "2026-09-21T14:13:20+00:00"));
        Publish();
        ClusterState read = ReplicatedState.Parse(api.Answers["GET /state"].Body);
        Assert.Equal(JsonSerializer.Serialize(cluster.State.Leadership, StateJson.Default.Leadership),
            JsonSerializer.Serialize(read.Leadership, StateJson.Default.Leadership));
        Assert.Equal(cluster.State.Members, read.Members);
        Assert.Equal(cluster.State.Peers, read.Peers);
        Assert.Equal(cluster.State.Handover, read.Handover);
        Assert.True(read.Sync.Contains(new("node2"), TestCluster.Data("node2")));
        Assert.Equal(cluster.State.Settings.TtlMs, read.Settings.TtlMs);
    }

    [Fact]
    public async Task Explain_tells_now_and_the_last_change()
    {
        var output = await Run("explain");
        Assert.StartsWith("Now: node1 is the primary on timeline 2 (epoch 1.17)\n", output);
        Assert.Contains("\nLast leader change: the lease of node0 expired, and node1 took over\n", output);
        Assert.Contains("; detected by node2\n", output);
        Assert.Matches(@"\| node2 +\| declined +\| +\| +\| +\| nofailover is set +\|\n", output);
        Assert.DoesNotContain("Now:", await Run("explain 1"));
        Assert.Equal(await Run("explain 1"), await Run("explain --epoch 1.17"));
        Assert.Equal(await Run("explain 1"), await Run("explain --timeline 2"));
        Assert.Contains("node0 became the first leader of the new cluster", await Run("explain 2"));
    }

    [Fact]
    public async Task Explain_needs_no_secret_of_the_cluster()
    {
        api.Answers["GET /raft/members"] = (401, "the Raft group is open to holders of the cluster's secret");
        api.Answers["GET /state"] = (200, api.Answers["GET /state"].Body.Replace("http://node1:8008", "URL").Replace("http://node2:8008", "URL"));
        Assert.StartsWith("Now: node1 is the primary on timeline 2 (epoch 1.17)\n", await Run("explain"));
    }

    [Fact]
    public async Task Explain_as_JSON_has_the_numbers()
    {
        using var json = JsonDocument.Parse(await Run("explain -f json"));
        var change = json.RootElement.GetProperty("changes")[0];
        Assert.Equal("Led", json.RootElement.GetProperty("now").GetProperty("kind").GetString());
        Assert.Equal("0/1388", change.GetProperty("loss").GetProperty("leader_lsn").GetString());
        Assert.Equal("node2", change.GetProperty("noticed_by").GetString());
        Assert.InRange(change.GetProperty("phases").GetProperty("without_primary_ms").GetInt64(), 10_000, 10_010);
    }

    [Fact]
    public async Task Explain_lists_what_the_log_knows()
    {
        var lines = (await Run("explain --list")).Split('\n');
        Assert.Equal(7, lines.Length);
        Assert.Matches(
            @"^\| 1 \| \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC \| 1\.17  \| +2 \| node0 \| node1 \| +10\.00\d s \| the lease of node0 expired, and node1 took over; possible data loss +\|$",
            lines[3]);
    }

    [Theory]
    [InlineData("explain 9", 1, "The event log has no leader change 9 (available: 1 to 2). Run 'explain --list'.")]
    [InlineData("explain 0", 1, "The event log has no leader change 0 (available: 1 to 2). Run 'explain --list'.")]
    [InlineData("explain --epoch 9.9", 1, "The event log has no leader change with epoch 9.9. Run 'explain --list'.")]
    [InlineData("explain --timeline 9", 1, "The event log has no promotion to timeline 9. Run 'explain --list'.")]
    [InlineData("explain 1 --timeline 2", 2, "N, --epoch and --timeline are mutually exclusive")]
    [InlineData("events --since yesterday", 2,
        "Invalid value for '--since': 'yesterday'. Use an event number (412), a time (2026-09-24T12:00:00Z) or an age (15m).")]
    public async Task What_is_not_known_is_said(string commandLine, int code, string error)
    {
        var result = await api.RunAsync(commandLine);
        Assert.Equal((code, $"Error: {error}\n"), (result.Code, result.Error));
    }

    [Fact]
    public async Task An_answer_of_another_version_is_refused_with_a_sentence()
    {
        api.Answers["GET /events"] = (200,
            """{"events": [{"id": 1, "index": 1, "unix_ms": 1, "rule": "x", "event": {"type": "moon_landing"}}], "last_id": 1}""");
        var (code, _, error) = await api.RunAsync("explain");
        Assert.Equal(1, code);
        Assert.StartsWith("Error: Cannot parse the node's response to GET /events.", error);
    }

    [Fact]
    public async Task Events_are_sentences_or_objects_one_a_line()
    {
        var pretty = (await Run("events --limit 2")).TrimEnd('\n').Split('\n');
        Assert.Equal(2, pretty.Length);
        Assert.Matches(@"^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3} UTC #\d+ node1 became primary on timeline 2, which forked from timeline 1 at 0/1388 \[leader\.promoted\]$",
            pretty[1]);
        var json = (await Run("events --format json")).TrimEnd('\n').Split('\n');
        Assert.Equal(cluster.State.Events.Length, json.Length);
        Assert.Equal(cluster.State.EventCount, JsonSerializer.Deserialize(json[^1], StateJson.Default.EventRecord)!.Id);
        Assert.Empty(await Run("events --since 2099-01-01T00:00:00Z"));
        foreach (var age in new[] { "90s", "15m", "2h", "3d" })
        {
            await Run("events --since " + age);
        }

        Assert.Equal(json.Length, (await Run("events --format json --since 1970-01-01T00:00:00Z")).TrimEnd('\n').Split('\n').Length);
    }
}
