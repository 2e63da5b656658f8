using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.Raft.Transport;
using Patroni.Raft.RaftDriver.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Raft;

/// <summary>Forming, joining, leaving, losing a directory, and the way out of a lost quorum.</summary>
public sealed class MembershipTests
{
    /// <summary>Changes of the group are asked of its leader, which must stay the leader meanwhile, also on a busy machine.</summary>
    private static readonly string[] Steady = ["--election", "1000,2000"];

    [Fact]
    public async Task A_group_begins_only_when_all_initial_members_are_there()
    {
        using var group = new DriverGroup(3, 0, Steady);
        group.Start(0);
        group.Start(1);
        await DriverGroup.EventuallyAsync(() => Task.FromResult(Directory.Exists(group.DataOf(0)) && Directory.Exists(group.DataOf(1))),
            "both nodes' directories");
        await Task.WhenAny(group[0].Started, group[1].Started, Task.Delay(TimeSpan.FromSeconds(2)));
        Assert.False(group[0].Started.IsCompleted);
        Assert.False(group[1].Started.IsCompleted);
        Assert.Empty(Directory.GetFiles(group.DataOf(0), "log-*"));

        // Killed while it waits, it comes back as the same node.
        group.Kill(1);
        group.Start(1);
        group.Start(2);
        await Task.WhenAll(Enumerable.Range(0, 3).Select(group.ExpectStartedAsync));
        var leader = await group.LeaderAsync();
        Assert.StartsWith("ok", await group[leader].AskAsync("p", "1 1 100 10000"), StringComparison.Ordinal);
        var states = await group.ConvergeAsync();
        Assert.Single(states.Select(state => state["cluster"]).Distinct());
        Assert.All(states, state => Assert.Equal("1", state["generation"]));
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Findings_5_13_and_14_a_node_joins_votes_leads_and_is_removed_and_learns_it(string transport)
    {
        using var group = await DriverGroup.StartAsync(3, spare: 1, extra: [.. Steady, "--transport", transport]);
        var leader = await group.LeaderAsync();
        Assert.Equal("ok", await group[leader].AskAsync("fill", "1 3000 200 32"));
        group.Start(3, "--join", "yes");
        await group.ExpectStartedAsync(3);
        var address = group.Addresses[3];
        await AddAsync(group, address);
        leader = await group.LeaderAsync();
        Assert.Contains("AlreadyMember", await AskLeaderAsync(group, "add", address), StringComparison.Ordinal);
        Assert.Contains("NotLeader", await group[(leader + 1) % 3].AskAsync("add", address), StringComparison.Ordinal);
        Assert.Equal("True", await group[leader].AskAsync("transfer", address, TimeSpan.FromMinutes(2)));
        Assert.Equal(3, await group.LeaderAsync());
        Assert.StartsWith("ok", await group[0].AskAsync("p", "2 1 100 10000"), StringComparison.Ordinal);

        // Membership survives a restart of everybody, and never reached the state machine.
        foreach (var node in group.Running.ToList())
        {
            group.Kill(node);
        }

        await Task.WhenAll(Enumerable.Range(0, 4).Select(group.RestartAsync));
        await group.LeaderAsync();
        var states = await group.ConvergeAsync();
        Assert.All(states, state => Assert.Equal(4, state["members"].Split(',').Length));
        Assert.All(states, state => Assert.Equal("3001", state["count"]));

        leader = await group.LeaderAsync();
        var removed = (leader + 1) % 4;
        Assert.Contains("IsLeader", await group[leader].AskAsync("remove", group.Addresses[leader]), StringComparison.Ordinal);
        await RemoveAsync(group, group.Addresses[removed]);
        Assert.Contains("NotMember", await AskLeaderAsync(group, "remove", group.Addresses[removed]), StringComparison.Ordinal);
        await DriverGroup.EventuallyAsync(
            async () => (await group[removed].StatusAsync())["removed"] == "True", "the removed node's knowledge of it", TimeSpan.FromSeconds(30));
        Assert.Equal("False", (await group[removed].StatusAsync())["member"]);
        Assert.StartsWith("ok", await group[leader].AskAsync("p", "2 2 100 10000"), StringComparison.Ordinal);

        // This node has never registered, like a replacement that has taken its predecessor's removal for its own.
        await AddAsync(group, group.Addresses[removed]);
        await DriverGroup.EventuallyAsync(
            async () => (await group[removed].StatusAsync())["member"] == "True", "the membership", TimeSpan.FromSeconds(30));
    }

    [Fact]
    public async Task A_member_that_lost_its_directory_is_refused_until_it_was_removed_and_joins()
    {
        using var group = await DriverGroup.StartAsync(3, 0, Steady);
        var leader = await group.LeaderAsync();
        var lost = (leader + 1) % 3;
        Assert.StartsWith("ok", await group[leader].AskAsync("p", "1 1 100 10000"), StringComparison.Ordinal);
        group.Kill(lost);
        Directory.Delete(group.DataOf(lost), true);
        Assert.StartsWith("refused DirectoryLost", await group.Start(lost).Started.WaitAsync(TimeSpan.FromSeconds(30)), StringComparison.Ordinal);

        // Started to join without having been removed, it is not let in as the voter that it was.
        Directory.Delete(group.DataOf(lost), true);
        group.Start(lost, "--join", "yes");
        await group.ExpectStartedAsync(lost);
        leader = await group.LeaderAsync();
        Assert.StartsWith("ok", await group[leader].AskAsync("p", "1 2 100 10000"), StringComparison.Ordinal);
        Assert.Contains("AlreadyMember", await AskLeaderAsync(group, "add", group.Addresses[lost]), StringComparison.Ordinal);
        Assert.Equal("0", (await group[lost].StatusAsync())["last"]);

        await RemoveAsync(group, group.Addresses[lost]);
        await AddAsync(group, group.Addresses[lost]);
        var states = await group.ConvergeAsync();
        Assert.Single(states.Select(state => state["hash"]).Distinct());
    }

    [Fact]
    public async Task A_missing_log_and_a_damaged_log_are_refused_and_so_is_a_second_process()
    {
        using var group = await DriverGroup.StartAsync(3, 0, Steady);
        Assert.StartsWith("ok", await group[0].AskAsync("p", "1 1 100 10000"), StringComparison.Ordinal);
        using (var second = DriverProcess.Start("--self", group.Addresses[0], "--members", string.Join(',', group.Initial), "--data", group.DataOf(0)))
        {
            Assert.StartsWith("refused DirectoryInUse", await second.Started.WaitAsync(TimeSpan.FromSeconds(30)), StringComparison.Ordinal);
        }

        var elsewhere = Directory.CreateTempSubdirectory("raft-second").FullName;
        using (var second = DriverProcess.Start("--self", group.Addresses[0], "--members", string.Join(',', group.Initial), "--data", elsewhere))
        {
            Assert.StartsWith("refused AddressInUse", await second.Started.WaitAsync(TimeSpan.FromSeconds(30)), StringComparison.Ordinal);
        }

        Directory.Delete(elsewhere, true);
        // A damage in the last record of all would count as torn: the entry must have come to this node, too.
        await group.ConvergeAsync();
        group.Kill(1);
        var log = Directory.GetFiles(group.DataOf(1), "log-*").Single();
        var bytes = await File.ReadAllBytesAsync(log);
        bytes[300] ^= 1;
        await File.WriteAllBytesAsync(log, bytes);
        Assert.StartsWith("refused LogDamaged", await group.Start(1).Started.WaitAsync(TimeSpan.FromSeconds(30)), StringComparison.Ordinal);
        File.Delete(log);
        Assert.StartsWith("refused LogDamaged", await group.Start(1).Started.WaitAsync(TimeSpan.FromSeconds(30)), StringComparison.Ordinal);
        Assert.False(File.Exists(log));
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Another_password_keeps_a_node_out_and_the_right_one_lets_it_in(string transport)
    {
        using var group = new DriverGroup(3, 0, [.. Steady, "--transport", transport]);
        group.Start(0, "--password", "correct horse battery");
        group.Start(1, "--password", "correct horse battery");
        group.Start(2, "--password", "wrong horse battery");
        // Whom every other member takes for a stranger is the one that is wrong; the others go on waiting for it.
        var refusal = await group[2].Started.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.StartsWith("refused Configuration", refusal, StringComparison.Ordinal);
        Assert.Contains("raft.password", refusal, StringComparison.Ordinal);
        Assert.False(group[0].Started.IsCompleted);
        Assert.False(group[1].Started.IsCompleted);
        group.Kill(2);
        group.Start(2, "--password", "correct horse battery");
        await group.ExpectStartedAsync(0);
        await group.ExpectStartedAsync(1);
        await group.ExpectStartedAsync(2);
        await group.LeaderAsync();
        Assert.StartsWith("ok", await group[0].AskAsync("p", "1 1 100 10000"), StringComparison.Ordinal);
        Assert.StartsWith("ok", await group[1].AskAsync("p", "1 2 100 10000"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Force_new_cluster_continues_with_one_node_in_a_new_generation_and_keeps_the_old_ones_out(string transport)
    {
        using var group = await DriverGroup.StartAsync(3, 0, [.. Steady, "--transport", transport]);
        Assert.Equal("ok", await group[0].AskAsync("fill", "1 100 100 8"));
        await group.ConvergeAsync();
        foreach (var node in group.Running.ToList())
        {
            group.Kill(node);
        }

        await Assert.ThrowsAsync<Patroni.Raft.Raft.RaftStartException>(
            () => ForceNewCluster.RunAsync(group.DataOf(0), Patroni.Raft.Raft.RaftAddress.Parse("127.0.0.1:9")));
        Assert.Equal(2, await ForceNewCluster.RunAsync(group.DataOf(0), Patroni.Raft.Raft.RaftAddress.Parse(group.Addresses[0])));
        await group.RestartAsync(0);
        Assert.Equal(0, await group.LeaderAsync());
        Assert.Equal("ok 100", await group[0].AskAsync("b", "10000"));
        Assert.Equal("2", (await group[0].StatusAsync())["generation"]);

        // The nodes left behind cannot talk the new generation into anything.
        await group.RestartAsync(1);
        await group.RestartAsync(2);
        await DriverGroup.EventuallyAsync(async () => (await group[1].StatusAsync())["leader"] != "-", "a leader of the old generation");
        Assert.StartsWith("ok", await group[0].AskAsync("p", "2 1 100 10000"), StringComparison.Ordinal);
        Assert.Equal("1", (await group[1].StatusAsync())["generation"]);
        Assert.Contains("NotEmpty", await group[0].AskAsync("add", group.Addresses[1]), StringComparison.Ordinal);

        group.Kill(1);
        Directory.Delete(group.DataOf(1), true);
        group.Start(1, "--join", "yes");
        await group.ExpectStartedAsync(1);
        await AddAsync(group, group.Addresses[1], 0);
        Assert.Equal("ok 101", await group[1].AskAsync("b", "10000"));
        Assert.Equal("2", (await group[1].StatusAsync())["generation"]);
    }

    [Fact]
    public async Task Invited_node_refuses_an_older_generation_before_it_has_a_log()
    {
        using var group = await DriverGroup.StartAsync(1, 1, [.. Steady, "--transport", "tcp"]);
        group.Start(1, "--join", "yes");
        await group.ExpectStartedAsync(1);
        var joiner = Patroni.Raft.Raft.RaftAddress.Parse(group.Addresses[1]);
        var inviting = new GroupIdentity(Guid.NewGuid(), 2);
        PeerDialer DialerOf(GroupIdentity identity) => new(Patroni.Raft.Raft.RaftAddress.Parse(group.Addresses[0]), null, () => identity, new());
        await using var client = new PeerRequestClient(DialerOf(inviting));
        await client.InviteAsync(joiner, inviting, default);

        var refusal = await Assert.ThrowsAsync<HandshakeRefusedException>(
            () => DialerOf(inviting with { Generation = 1 }).OpenAsync(joiner, ConnectionPurpose.Consensus, default));
        Assert.Equal(HandshakeAnswer.OtherGeneration, refusal.Answer);
        await using var accepted = await DialerOf(inviting).OpenAsync(joiner, ConnectionPurpose.Consensus, default);
    }

    [Fact]
    public async Task A_single_node_leads_at_once_and_again_after_restarts()
    {
        using var group = await DriverGroup.StartAsync(1, 0, Steady);
        for (var i = 1; i <= 3; i++)
        {
            Assert.StartsWith("ok", await group[0].AskAsync("p", $"1 {i} 100 10000"), StringComparison.Ordinal);
            group.Kill(0);
            await group.RestartAsync(0);
            await group.LeaderAsync();
            Assert.Equal($"ok {i}", await group[0].AskAsync("b", "10000"));
        }
    }

    /// <summary>
    /// Adds a voter as an operator does: on a slow machine the outcome may be unknown, or the leader be about to lead again once the new voter follows; it is
    /// asked for again, of whoever leads then unless one is named.
    /// </summary>
    private static Task AddAsync(DriverGroup group, string address, int? leader = null) => ChangeAsync(group, "add", address, "AlreadyMember", leader);

    /// <summary>Removes a voter in the same way.</summary>
    private static Task RemoveAsync(DriverGroup group, string address) => ChangeAsync(group, "remove", address, "NotMember", null);

    private static Task ChangeAsync(DriverGroup group, string verb, string address, string isSo, int? leader) => DriverGroup.EventuallyAsync(async () =>
    {
        string answer = await group[leader ?? await group.LeaderAsync()].AskAsync(verb, address);
        if (answer.Contains("Done", StringComparison.Ordinal) || answer.Contains(isSo, StringComparison.Ordinal)) return true;
        Assert.True(answer.Contains("Unknown", StringComparison.Ordinal) || answer.Contains("NotLeader", StringComparison.Ordinal), answer);
        return false;
    }, $"the change of the membership of {address}");

    /// <summary>What the leader answers: on a busy machine that may be another node than a moment ago.</summary>
    private static async Task<string> AskLeaderAsync(DriverGroup group, string verb, string address)
    {
        var answer = "";
        await DriverGroup.EventuallyAsync(async () =>
        {
            answer = await group[await group.LeaderAsync()].AskAsync(verb, address);
            return !answer.Contains("NotLeader", StringComparison.Ordinal);
        }, "an answer of the leader");
        return answer;
    }
}
