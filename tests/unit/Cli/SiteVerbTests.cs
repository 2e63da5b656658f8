using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>What a second site is told before it is promoted, and <c>dr status</c>.</summary>
public sealed class SiteVerbTests : IAsyncLifetime
{
    private const string Token = "7711060563153238640:1:0/4000028";
    private FakeApi api = null!;

    public async Task InitializeAsync()
    {
        api = await FakeApi.StartAsync();
        api.Answers["GET /config"] = (200, """{"standby_cluster": {"host": "far"}}""");
        api.Answers["PATCH /config"] = (200, "{}");
        Role("primary");
    }

    public async Task DisposeAsync() => await api.DisposeAsync();

    private void Role(string role) =>
        api.Answers["GET /patroni"] = (200, $$"""{"role": "{{role}}", "state": "running", "database_system_identifier": "7711060563153238640"}""");

    private void Site(string position, string? remote, string follows = "remote", string rest = "") => api.Answers["GET /site"] = (200, $$"""
        {"name": "node0", "database_system_identifier": "7711060563153238640", "follows": "{{follows}}", "timeline": 1, "position": "{{position}}"{{rest}}{{(remote is null ? "" : $", \"remote\": {{{remote}}}")}}}
        """);

    private static string Far(bool writable, string position, string system = "7711060563153238640") =>
        $"\"address\": \"far:5432\", \"database_system_identifier\": \"{system}\", \"writable\": {(writable ? "true" : "false")}, \"timeline\": 1, "
            + $"\"position\": \"{position}\"";

    [Fact]
    public async Task A_cluster_whose_other_site_still_writes_is_not_promoted_even_by_force()
    {
        Site("0/4000060", Far(true, "0/4000160"));
        var (code, _, error) = await api.RunAsync("promote-cluster lab", "y\n");
        Assert.Equal(1, code);
        Assert.StartsWith(
            "Error: The remote primary far:5432 still accepts writes. A promotion causes split brain, and loses 256 bytes of WAL "
                + "and all later writes on that server. Run demote-cluster on the remote cluster", error);
        Assert.Empty(api.Requests);
        (code, _, error) = await api.RunAsync("promote-cluster lab --force");
        Assert.Equal(1, code);
        Assert.StartsWith("Error: The remote primary far:5432 still accepts writes", error);
        Assert.Empty(api.Requests);
    }

    /// <summary>A primary of another system is nobody's other site, and one that is gone cannot be asked.</summary>
    [Theory]
    [InlineData(false, "7711060563153238640", "0/4000060")]
    [InlineData(true, "1", "0/4000160")]
    [InlineData(null, "", "")]
    public async Task Nothing_is_asked_when_the_other_site_has_nothing_that_would_be_lost(bool? writable, string system, string position)
    {
        Site("0/4000060", writable is { } writes ? Far(writes, position, system) : "\"problem\": \"far: refused\"");
        var (code, _, error) = await api.RunAsync("promote-cluster lab", "y\n");
        Assert.Equal((0, ""), (code, error));
    }

    /// <summary>A primary without a connection left goes on writing.</summary>
    [Fact]
    public async Task A_server_that_lives_and_does_not_tell_counts_as_one_that_writes()
    {
        Site("0/4000060", "\"problem\": \"nobody tells\", \"refusal\": \"far:5432: sorry, too many clients already\"");
        var (code, _, error) = await api.RunAsync("promote-cluster lab", "y\n");
        Assert.Equal(1, code);
        Assert.StartsWith(
            "Error: A remote server may still accept writes. Its status query failed (far:5432: sorry, too many clients already). Try again",
            error);
        Assert.Empty(api.Requests);
        Assert.Equal(0, (await CodeAndErrorAsync("promote-cluster lab --force")).Item1);
    }

    /// <summary>Demoted, and promoted here without its token: what has not come here yet would be lost.</summary>
    [Fact]
    public async Task What_a_demoted_site_still_has_is_lost_only_by_force()
    {
        Site("0/4000060", Far(false, "0/4000160"));
        var (code, _, error) = await api.RunAsync("promote-cluster lab", "y\n");
        Assert.Equal(1, code);
        Assert.StartsWith("Error: far:5432 has 256 bytes of WAL that this cluster has not received. To wait for this WAL, pass the token", error);
        Assert.Empty(api.Requests);
        Assert.Equal((0, "Warning: far:5432 has 256 bytes of WAL that this cluster has not received. Promoting anyway because of --force.\n"),
            await CodeAndErrorAsync("promote-cluster lab --force"));
    }

    [Fact]
    public async Task A_leader_that_cannot_tell_of_the_other_site_is_promoted_only_by_force()
    {
        var (code, _, error) = await api.RunAsync("promote-cluster lab", "y\n");
        Assert.Equal(1, code);
        Assert.StartsWith("Error: The standby leader did not report whether the remote primary still accepts writes", error);
        Assert.Equal(0, (await CodeAndErrorAsync("promote-cluster lab --force")).Item1);
    }

    /// <summary>The demotion was taken back since, and --force only says that nothing is to be asked.</summary>
    [Fact]
    public async Task Whoever_gives_a_token_never_makes_two_writable_sites()
    {
        Site("0/4000060", Far(true, "0/4000060"));
        var (code, _, error) = await api.RunAsync($"promote-cluster lab --force --token {Token}");
        Assert.Equal(1, code);
        Assert.StartsWith("Error: The remote primary far:5432 still accepts writes", error);
        Assert.Contains("The demotion that produced this token was undone", error);
        Assert.Empty(api.Requests);
    }

    [Fact]
    public async Task A_token_is_waited_for()
    {
        Site("0/4000028", Far(false, "0/40000A0"));
        api.Answered = request =>
        {
            // The second question finds what the first one lacked.
            if (request == "GET /site") Site("0/40000A0", Far(false, "0/40000A0"));
        };
        var (code, output, error) = await api.RunAsync($"promote-cluster lab --force --token {Token}");
        Assert.Equal((0, ""), (code, error));
        Assert.Contains("Waiting: node0 has received WAL up to 0/4000028, but must pass 0/4000028 on timeline 1\n", output);
        Assert.Single(api.Requests);
    }

    /// <summary>The standby leader may fail, and be replaced, while its site waits for the last WAL.</summary>
    [Fact]
    public async Task A_token_is_waited_for_also_while_no_leader_answers()
    {
        api.Answers["GET /site"] = (503, "");
        api.Answered = request =>
        {
            if (request == "GET /site") Site("0/40000A0", Far(false, "0/40000A0"));
        };
        var (code, output, error) = await api.RunAsync($"promote-cluster lab --force --token {Token}");
        Assert.Equal((0, ""), (code, error));
        Assert.Contains("Waiting: No standby leader reports its WAL position\n", output);
        Assert.Single(api.Requests);
    }

    /// <summary>A promotion ends where recovery cannot go on: what was received behind that is lost. A delay only ends with it.</summary>
    [Fact]
    public async Task What_a_token_names_must_be_replayed_where_nobody_wants_a_delay()
    {
        Site("0/40000A0", Far(false, "0/40000A0"), rest: ", \"replayed\": \"0/4000028\"");
        var (code, _, error) = await api.RunAsync($"promote-cluster lab --force --timeout 0.0000001 --token {Token}");
        Assert.Equal(1, code);
        Assert.StartsWith("Error: Timed out after 0 seconds. node0 has received WAL up to 0/40000A0, but replay is at 0/4000028 and must pass 0/4000028", error);
        Assert.Empty(api.Requests);
        var known = api.Answers["GET /config"];
        api.Answers["GET /config"] = (200, """{"standby_cluster": {"host": "far", "recovery_min_apply_delay": "1h"}}""");
        Assert.Equal((0, ""), await CodeAndErrorAsync($"promote-cluster lab --force --token {Token}"));
        // The delay may also stand in recovery_conf, which only the node knows.
        api.Answers["GET /config"] = known;
        Site("0/40000A0", Far(false, "0/40000A0"), rest: ", \"replayed\": \"0/4000028\", \"applies_late\": true");
        Assert.Equal((0, ""), await CodeAndErrorAsync($"promote-cluster lab --force --token {Token}"));
    }

    [Theory]
    [InlineData("7711060563153238640:1:0/4000060",
        "Timed out after 0 seconds. node1 has received WAL up to 0/4000060, but must pass 0/4000060. node0 has all WAL. "
            + "You can promote without --token, but data is lost if node0 fails before the replicas catch up. Nothing was changed.")]
    [InlineData("7711060563153238640:2:0/4000028",
        "Timed out after 0 seconds. node0 has received WAL up to 0/40000A0, but must pass 0/4000028 on timeline 2. "
            + "Check the replication from the remote cluster. A promotion without --token loses the missing WAL. Nothing was changed.")]
    [InlineData("7711060563153238640:1:0/3000028",
        "node0 has WAL up to 0/40000A0 on timeline 1, beyond the token's position 0/3000028. Use the token of the latest demotion. "
            + "If this is the latest token, this cluster has diverged: promote the remote cluster, and run 'patroni-raft dr rebuild' here. Nothing was changed.")]
    [InlineData("1:1:0/4000028", "The token belongs to another cluster: its system identifier is 1, not 7711060563153238640. Nothing was changed.")]
    [InlineData("soon", "'soon' is not a valid token. Use the token that demote-cluster printed, such as 7711060563153238640:3:0/5000028.")]
    public async Task Without_what_the_token_names_nothing_is_promoted(string token, string problem)
    {
        Site("0/40000A0", Far(false, "0/40000A0"));
        Assert.Equal((1, $"Error: {problem}\n"), await CodeAndErrorAsync($"promote-cluster lab --force --timeout 0.0000001 --token {token}"));
        Assert.Empty(api.Requests);
    }

    [Fact]
    public async Task A_demotion_whose_primary_does_not_stop_is_taken_back()
    {
        api.Answers["GET /config"] = (200, "{}");
        Site("0/4000060", null, "demoting");
        Assert.Equal((1, "Error: Cluster lab has not stopped its primary after 0 seconds. The demotion was cancelled and the configuration was reverted. Check the leader's agent log.\n"),
            await CodeAndErrorAsync("demote-cluster lab --host far --force --timeout 0.0000001"));
        Assert.Equal(["""PATCH /config {"standby_cluster":{"host":"far"}}""", """PATCH /config {"standby_cluster":null} if "7" """.TrimEnd()], api.Requests);
    }

    /// <summary>Left behind, the wish would stop the primary one day.</summary>
    [Fact]
    public async Task A_demotion_is_taken_back_also_when_the_nodes_could_not_be_asked_for_a_moment()
    {
        api.Answers["GET /config"] = (200, "{}");
        Site("0/4000060", null, "demoting");
        var known = api.Answers["GET /cluster"];
        api.Answered = request =>
        {
            if (request == "PATCH /config") api.Answers["GET /cluster"] = (500, "busy");
            else if (request == "GET /cluster") api.Answers["GET /cluster"] = known;
        };
        Assert.Equal((1, "Error: Cluster lab has not stopped its primary after 0 seconds. The demotion was cancelled and the configuration was reverted. Check the leader's agent log.\n"),
            await CodeAndErrorAsync("demote-cluster lab --host far --force --timeout 0.0000001"));
        Assert.Equal(2, api.Requests.Count);
    }

    /// <summary>Whoever reads only that nobody answers takes the cluster for what it was, and one day its primary stops.</summary>
    [Fact]
    public async Task Who_cannot_take_a_demotion_back_is_told_that_it_may_go_on()
    {
        api.Answers["GET /config"] = (200, "{}");
        Site("0/4000060", null, "demoting");
        api.Answered = request =>
        {
            if (request == "PATCH /config") api.Answers["GET /cluster"] = (500, "busy");
        };
        var (code, error) = await CodeAndErrorAsync("demote-cluster lab --host far --force --timeout 0.0000001");
        Assert.Equal(1, code);
        Assert.EndsWith(
            "lab may still be demoted. Run 'dr status' when its nodes are reachable. To undo the demotion, run 'promote-cluster'.\n", error);
        Assert.Single(api.Requests);
    }

    /// <summary>The line to whoever asked may have broken before the token came.</summary>
    [Fact]
    public async Task A_demotion_that_is_asked_for_again_changes_nothing_and_tells_its_token()
    {
        Role("standby_leader");
        Site("0/40000A0", Far(false, "0/40000A0"), rest: $", \"token\": \"{Token}\"");
        var (code, output, error) = await api.RunAsync("demote-cluster lab --host far --force");
        Assert.Equal((1, "Error: Cluster is already in the required state\n"), (code, error));
        Assert.EndsWith($"run there: promote-cluster --token {Token}\n", output);
        Assert.Empty(api.Requests);
    }

    [Fact]
    public async Task A_demotion_ends_with_the_token()
    {
        api.Answers["GET /config"] = (200, "{}");
        Role("standby_leader");
        Site("0/40000A0", Far(true, "0/40000A0"), rest: $", \"token\": \"{Token}\"");
        var (code, output, _) = await api.RunAsync("demote-cluster lab --host far --force");
        Assert.Equal(0, code);
        Assert.EndsWith($"run there: promote-cluster --token {Token}\n", output);
    }

    /// <summary>Another node led when the cluster was demoted, and the former leader can only come back when the other site writes.</summary>
    [Fact]
    public async Task A_demotion_does_not_wait_for_a_former_leader_that_crashed()
    {
        api.Answers["GET /config"] = (200, "{}");
        Site("0/40000A0", Far(false, "0/40000A0"), rest: $", \"token\": \"{Token}\"");
        api.Answered = request =>
        {
            if (request != "PATCH /config") return;
            Role("standby_leader");
            api.Answers["GET /cluster"] = (200,
                """{"members": [{"name": "node0", "role": "replica", "state": "absent"}, {"name": "node1", "role": "standby_leader", "state": "running", "api_url": "URL/patroni"}], "scope": "lab"}""");
        };
        var (code, output, error) = await api.RunAsync("demote-cluster lab --host far --force --timeout 0.0000001");
        Assert.Equal((0, ""), (code, error));
        Assert.EndsWith($"run there: promote-cluster --token {Token}\n", output);
    }

    [Fact]
    public async Task Both_sites_are_shown()
    {
        Site("0/4000060", Far(true, "0/4000160"));
        Assert.Equal("""
            lab is a standby cluster.
            This cluster:   node0, timeline 1, WAL up to 0/4000060
            Remote cluster: far:5432, primary, timeline 1, WAL up to 0/4000160
            A promotion now would lose 256 bytes of WAL and all later writes on the remote primary. To avoid data loss, run demote-cluster there first, then promote-cluster --token here.

            """, (await api.RunAsync("dr status lab")).Output);
        Site("0/4000060", Far(true, "0/4000160"), rest: ", \"replayed\": \"0/4000028\"");
        Assert.Contains("timeline 1, WAL up to 0/4000060, replayed up to 0/4000028\n", (await api.RunAsync("dr status lab")).Output);
        Site("0/40000A0", Far(false, "0/40000A0"), rest: $", \"token\": \"{Token}\"");
        Assert.EndsWith(
            $"Demoted with token {Token}\nRemote cluster: far:5432, standby, timeline 1, WAL up to 0/40000A0\nA promotion now would lose "
                + $"none of the remote cluster's WAL.\nThe remote cluster has all commits that this cluster acknowledged.\n", (await api.RunAsync("dr status")).Output);
        // More than the shutdown checkpoint: promote-cluster refuses there.
        Site("0/40000A0", Far(false, "0/4000160"), rest: $", \"token\": \"{Token}\"");
        Assert.EndsWith("then run 'dr rebuild' on the other cluster.\n", (await api.RunAsync("dr status")).Output);
        Site("0/4000160", Far(false, "0/4000028"), rest: $", \"token\": \"{Token}\"");
        Assert.EndsWith("does not yet have all commits that this cluster acknowledged. Promote the remote cluster with --token, which waits for the missing WAL.\n",
            (await api.RunAsync("dr status")).Output);
        // promote-cluster takes such a server for one that writes.
        Site("0/4000160", Far(false, "0/4000160") + ", \"refusal\": \"away:5432: sorry, too many clients already\"");
        Assert.EndsWith(
            "A remote server may still accept writes. Its status query failed (away:5432: sorry, too many clients already). "
                + "A promotion now would lose its unreplicated and future writes.\n", (await api.RunAsync("dr status")).Output);
        Site("0/4000160", "\"problem\": \"far: refused\"");
        Assert.EndsWith(
            "Remote cluster: unreachable (far: refused)\nA promotion now would lose any commits that were not replicated to this cluster. The amount is unknown.\n",
            (await api.RunAsync("dr status")).Output);
        Site("0/4000160", null, "nobody");
        Assert.Equal("lab is not a standby cluster. It has its own primary.\nThis cluster:   node0, timeline 1, WAL up to 0/4000160\n",
            (await api.RunAsync("dr status")).Output);
        api.Answers.TryRemove("GET /site", out _);
        Assert.Equal((1, "Error: The leader node0 did not report its status. Check its agent log.\n"), await CodeAndErrorAsync("dr status"));
    }

    private async Task<(int, string)> CodeAndErrorAsync(string commandLine)
    {
        var (code, _, error) = await api.RunAsync(commandLine);
        return (code, error);
    }
}
