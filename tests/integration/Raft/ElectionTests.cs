using DotNext.Net.Cluster;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.RaftDriver.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Raft;

/// <summary>A majority of the voters elects a leader and commits, with the fault still in place.</summary>
public sealed class ElectionTests : InProcessGroup
{
    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Slow_disks_commit_before_and_after_the_loss_of_the_leader(string transport)
    {
        await FormAsync(transport);
        // One fsync takes longer than a request may take.
        Voters.ForEach(static voter => voter.Disk.OnStep = static step => Thread.Sleep(step == "flush file" ? 550 : 0));
        await CommitAsync(2);
        await CommitAsync(3);

        await StopAsync(await LeaderAsync(except: null));

        await CommitAsync(4);
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Voter_that_missed_an_addition_votes_for_the_added_node(string transport)
    {
        await FormAsync(transport);
        var (a, b, c) = (Voters[0], Voters[1], Voters[2]);
        await StopAsync(c);
        var d = await AddAsync();
        await CommitAsync(2);
        await StopAsync(a, b, d);
        await ChangeLogAsync(d, log => MakeLongestAsync(log, a, b));

        Voter[] returned = await Task.WhenAll(StartAsync(b.Options), StartAsync(c.Options), StartAsync(d.Options));

        await CommitAsync(3);
        Assert.True(await returned[1].Node.TransferAsync(c.Options.SelfEndPoint, Limit, CancellationToken.None),
            "the voter is a candidate again after it has caught up");
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Voter_with_the_longest_log_is_elected_although_it_missed_terms(string transport)
    {
        await FormAsync(transport);
        var (a, b, c) = (Voters[0], Voters[1], Voters[2]);
        await StopAsync(a, b, c);
        await ChangeLogAsync(a, log => MakeLongestAsync(log, b, c));
        await ChangeLogAsync(b, static log => log.UpdateTermAsync(log.Term.Term + 1000));

        await Task.WhenAll(StartAsync(a.Options), StartAsync(b.Options));

        await CommitAsync(2);
    }

    /// <summary>The log of a node that won an election and stopped before it replicated anything.</summary>
    private static async Task MakeLongestAsync(LogStore log, params Voter[] others)
    {
        await log.UpdateTermAsync(Math.Max(log.Term.Term, others.Max(static other => other.Node.Term)));
        await log.OpenTermAsync();
    }

    private static async Task ChangeLogAsync(Voter stopped, Func<LogStore, Task> change)
    {
        var id = ClusterMemberId.FromEndPoint(stopped.Options.SelfEndPoint);
        await using var log = LogStore.Open(stopped.Disk, new LogStoreOptions(stopped.Options.RetainedBytes), id);
        await change(log);
    }

    private async Task FormAsync(string transport)
    {
        await StartAsync(transport, electionTimeoutMs: 500, longestWriteMs: 5000);
        await CommitAsync(1);
    }

    /// <summary>Commits one more proposal, and checks that every running node has all of them in order.</summary>
    private async Task CommitAsync(ulong sequence)
    {
        await ProposeAsync(Voters[0], sequence, Limit);
        await DriverGroup.EventuallyAsync(
            () => Task.FromResult(Voters.All(voter => Applied(voter).LastOrDefault() == sequence)),
            $"proposal {sequence} on all nodes");
        var expected = Enumerable.Range(1, (int)sequence).Select(static number => (ulong)number);
        Assert.All(Voters, voter => Assert.Equal(expected, Applied(voter)));
    }
}
