using System.Net;
using Patroni.Raft.Raft;
using Patroni.Raft.RaftDriver;
using Patroni.Raft.RaftDriver.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Raft;

/// <summary>A follower returns behind a link that cuts long requests. Finding numbers as in docs/contributing/raft-log.md.</summary>
public sealed class CatchUpTests : InProcessGroup
{
    private const int RequestBytes = 100_000;

    [Theory]
    [InlineData("tcp", false)]
    [InlineData("tcp", true)]
    [InlineData("http", false)]
    public async Task Finding_7_a_follower_catches_up_although_a_full_batch_never_arrives(string transport, bool isNeededForQuorum)
    {
        var (leader, behind) = await FallBehindAsync(transport, entries: 30, entryBytes: 10_000);
        if (isNeededForQuorum) await StopAsync(Voters.Single(voter => voter != leader));
        await using var link = new CuttingLink(behind.Options.BindEndPoint, NewAddress(), RequestBytes, cuts: int.MaxValue);

        await CatchUpAsync(behind, link.Target, leader);
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Finding_22_a_follower_does_not_store_an_entry_that_was_cut_off(string transport)
    {
        var (leader, behind) = await FallBehindAsync(transport, entries: 1, entryBytes: 2 * RequestBytes);
        await using var link = new CuttingLink(behind.Options.BindEndPoint, NewAddress(), RequestBytes, cuts: 3);

        await CatchUpAsync(behind, link.Target, leader);
    }

    private async Task<(Voter Leader, Voter Behind)> FallBehindAsync(string transport, int entries, int entryBytes)
    {
        await StartAsync(transport, electionTimeoutMs: 500, longestWriteMs: 5000);
        await ProposeAsync(Voters[0], 1, Limit);
        await DriverGroup.EventuallyAsync(() => Task.FromResult(Voters.All(static voter => Applied(voter) is [1])), "the first proposal");
        var leader = await LeaderAsync(except: null);
        var behind = Voters.First(voter => voter != leader);
        await StopAsync(behind);
        await Task.WhenAll(Enumerable.Range(0, entries).Select(static number => new ProposalId(2, (ulong)number))
            .Select(id => leader.Node.ProposeAsync(id, ListMachine.Command(id, entryBytes), Limit, CancellationToken.None)));
        await leader.Node.ReadBarrierAsync(Limit, CancellationToken.None);
        return (leader, behind);
    }

    private async Task CatchUpAsync(Voter behind, IPEndPoint address, Voter leader)
    {
        var returned = await StartAsync(behind.Options with { BindEndPoint = address });
        await DriverGroup.EventuallyAsync(
            () => Task.FromResult(returned.Machine.State.Count == leader.Machine.State.Count), "the missed entries");
        Assert.Equal(leader.Machine.State.Hash, returned.Machine.State.Hash);
    }
}
