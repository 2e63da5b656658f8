using System.Text.Json;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>What the verbs of the consensus group say before they do something, and the group at a glance.</summary>
public sealed class RaftVerbTests : IAsyncLifetime
{
    private FakeApi api = null!;

    public async Task InitializeAsync()
    {
        api = await FakeApi.StartAsync();
        Members("URL", "http://127.0.0.1:1", "URL");
        api.Answers["GET /patroni"] = (200,
            """{"raft": {"role": "leader", "term": 3, "commit_index": 42, "applied_index": 40, "leader": "10.0.0.1:7008", "peers": 3}}""");
    }

    public async Task DisposeAsync() => await api.DisposeAsync();

    private void Members(params string[] apis) => this.api.Answers["GET /raft/members"] = (200, "{\"cluster_id\": \"c1\", \"members\": ["
        + string.Join(
            ", ", apis.Select(
                (api, i) =>
                    $$"""{"name": "n{{i + 1}}", "address": "10.0.0.{{i + 1}}:7008", "role": "{{(i == 0 ? "leader" : "follower")}}", "api_url": "{{api}}", "data": true, "last_seen_ms": {{(i == 1 ? "null" : (i * 150).ToString())}}}""")) + "]}");

    [Theory]
    [InlineData("""{"synchronous_mode":"quorum"}""", 5,
        "1 failure is tolerated (to tolerate 2, set synchronous_node_count to 2)")]
    [InlineData("""{"synchronous_mode":"quorum","synchronous_node_count":2}""", 5, "2 failures are tolerated")]
    [InlineData("{}", 5, "2 failures are tolerated")]
    [InlineData("{}", 2, "1 failure is tolerated (to tolerate 2, add a node with PostgreSQL)")]
    public void Five_voters_tolerate_only_the_failures_that_a_failover_survives(
        string settings, int dataVoters, string expected) =>
        Assert.Equal($"5 voters, 3 votes are needed, {expected}",
            VoterArithmetic.Describe(5, new(DynamicConfiguration.ReadAccepted(settings), dataVoters)));

    [Theory]
    [InlineData(1, "1 voter, 1 vote is needed, no failure is tolerated")]
    [InlineData(2, "2 voters, 2 votes are needed, no failure is tolerated")]
    [InlineData(3, "3 voters, 2 votes are needed, 1 failure is tolerated")]
    [InlineData(4, "4 voters, 3 votes are needed, 1 failure is tolerated")]
    [InlineData(5, "5 voters, 3 votes are needed, 2 failures are tolerated")]
    public void A_number_of_voters_in_words(int voters, string words) => Assert.Equal(words, VoterArithmetic.Describe(voters));

    [Fact]
    public async Task Removing_says_what_is_left()
    {
        api.Answers["DELETE /raft/members/n2"] = (200, "");
        var (_, output, _) = await api.RunAsync("raft remove n2", "y\n");
        Assert.StartsWith(
            "Removing n2 leaves n1, n3: 2 voters, 2 votes are needed, no failure is tolerated.\nAre you sure you want to remove n2 from the Raft group? "
                + "[y/N]: ", output);
        Assert.EndsWith("Success: n2 was removed from the Raft group\n", output);
    }

    [Fact]
    public async Task That_a_primary_is_surely_stopped_is_said_by_an_option_and_never_by_force()
    {
        api.Answers["DELETE /raft/members/n2"] = (200, "");
        await api.RunAsync("raft remove n2 --force");
        await api.RunAsync("raft remove n2 --postgres-is-stopped --force");
        Assert.Equal(["DELETE /raft/members/n2", """DELETE /raft/members/n2 {"postgres_is_stopped":true}"""], api.Requests);
    }

    [Fact]
    public async Task Removing_warns_when_the_rest_would_have_no_quorum()
    {
        var (code, output, error) = await api.RunAsync("raft remove 10.0.0.3:7008", "n\n");
        Assert.Equal((1, "Error: Aborting removal\n"), (code, error));
        Assert.Contains("\nOnly 1 of these voters responds. The Raft group would have no quorum, and no leader could be elected.\n", output);
        Assert.Empty(api.Requests);
    }

    [Fact]
    public async Task Nobody_is_asked_about_a_stranger()
    {
        var (code, _, error) = await api.RunAsync("raft remove n9", "y\n");
        Assert.Equal((1, "Error: n9 is not a voter of the Raft group. The voters are: n1, n2, n3\n"), (code, error));
    }

    [Fact]
    public async Task Adding_and_transferring_say_what_changes()
    {
        api.Answers["POST /raft/members"] = (200, "");
        api.Answers["POST /raft/transfer"] = (200, "");
        Assert.StartsWith(
            "With 10.0.0.4:7008, the Raft group will have 4 voters, 3 votes are needed, 1 failure is tolerated. An even number of voters does not improve fault tolerance.\n"
                + "A node with raft.voter: false does not change these numbers.\nAre you sure",
            (await api.RunAsync("raft add 10.0.0.4:7008", "y\n")).Output);
        Members("URL", "URL");
        Assert.StartsWith("With 10.0.0.4:7008, the Raft group will have 3 voters, 2 votes are needed, 1 failure is tolerated instead of 0.\n",
            (await api.RunAsync("raft add 10.0.0.4:7008", "y\n")).Output);
        Assert.StartsWith("The PostgreSQL primary does not change. Updates of the cluster state wait briefly during the transfer.\nAre you sure",
            (await api.RunAsync("raft transfer n2", "y\n")).Output);
        Assert.Equal(3, api.Requests.Count);
        Assert.Equal((1, "Error: Aborting addition\n"), Code(await api.RunAsync("raft add 10.0.0.4:7008", "\n")));
        Assert.Equal((1, "Error: Aborting transfer\n"), Code(await api.RunAsync("raft transfer n2", "\n")));
        Assert.Equal(3, api.Requests.Count);
    }

    [Fact]
    public async Task Status_shows_every_voter_and_the_quorum()
    {
        Assert.Equal(
            """
            + Raft group: c1 ------+-------------+------+--------+---------+-----+--------------+
            | Name | Address       | Role        | Term | Commit | Applied | Lag | Last contact |
            +------+---------------+-------------+------+--------+---------+-----+--------------+
            | n1   | 10.0.0.1:7008 | Leader      |    3 |     42 |      40 |   2 |        0.0 s |
            | n2   | 10.0.0.2:7008 | unreachable |      |        |         |     |      unknown |
            | n3   | 10.0.0.3:7008 | Leader      |    3 |     42 |      40 |   2 |        0.3 s |
            +------+---------------+-------------+------+--------+---------+-----+--------------+
            Quorum: 2 of 3 voters respond, 2 votes are needed; one more failure would lose the quorum. n1 is the Raft leader in term 3.

            """, (await api.RunAsync("raft status")).Output);
        using var json = JsonDocument.Parse((await api.RunAsync("raft status -f json")).Output);
        Assert.Equal((2, 0, true),
            (json.RootElement.GetProperty("votes_needed").GetInt32(), json.RootElement.GetProperty("may_lose").GetInt32(),
                json.RootElement.GetProperty("quorum").GetBoolean()));
        Assert.Equal(4, (await api.RunAsync("raft status -f tsv")).Output.TrimEnd('\n').Split('\n').Length);
        Assert.Contains("\nleader: n1\n", (await api.RunAsync("raft status -f yaml")).Output);
    }

    [Fact]
    public async Task Status_says_that_there_is_no_quorum_or_no_leader()
    {
        api.Answers["GET /patroni"] = (200,
            """{"raft": {"role": "candidate", "term": 4, "commit_index": 42, "applied_index": 42, "leader": null, "peers": 3}}""");
        Assert.EndsWith(
            "No Raft leader: 2 of 3 voters respond, 2 votes are needed. A Raft election is in progress, or the voters cannot reach each "
                + "other's Raft ports.\n",
            (await api.RunAsync("raft status")).Output);
        Members("URL", "http://127.0.0.1:1", "http://127.0.0.1:1");
        Assert.EndsWith("No quorum: 1 of 3 voters respond, 2 votes are needed. Failover and configuration changes are impossible. Start or reconnect 1 more voter.\n",
            (await api.RunAsync("raft status")).Output);
    }

    [Fact]
    public async Task Members_are_shown_as_the_leader_sees_them_whichever_node_is_asked()
    {
        await using var leader = await FakeApi.StartAsync();
        string List(int ms) =>
            $$"""{"cluster_id": "c1", "members": [{"name": "n1", "role": "leader", "api_url": "{{leader.Url}}", "last_seen_ms": 0}, {"name": "n2", "role": "follower", "last_seen_ms": {{ms}}}]}""";
        api.Answers["GET /raft/members"] = (200, List(7_200_000));
        leader.Answers["GET /raft/members"] = (200, List(100));
        var (_, output, error) = await api.RunAsync("raft members -f tsv");
        Assert.EndsWith("\t0.1 s\n", output);
        Assert.Empty(error);

        leader.Answers["GET /raft/members"] = (503, "");
        (_, output, error) = await api.RunAsync("raft members -f tsv");
        Assert.EndsWith("\t7200.0 s\n", output);
        Assert.Contains("a voter with an old 'Last seen' value may be healthy", error);
    }

    [Fact]
    public async Task Status_without_the_secret_says_what_is_missing()
    {
        api.Answers["GET /raft/members"] = (401, "the Raft group is open to holders of the cluster's secret");
        api.Answers["GET /state"] = (200, """{"peers": {"n1": {"raft_address": "10.0.0.1:7008", "api_url": "URL", "kind": "data"}}}""");
        var (code, output, error) = await api.RunAsync("raft status");
        Assert.Equal((0, "Note: The Raft group ID and the last contact times are not shown: the Raft group is open to holders of the cluster's secret\n"),
            (code, error));
        Assert.EndsWith("Quorum: 1 of 1 voters respond, 1 vote is needed; one more failure would lose the quorum. n1 is the Raft leader in term 3.\n", output);
    }

    private static (int, string) Code((int Code, string Output, string Error) result) => (result.Code, result.Error);
}
