using System.Collections.Concurrent;
using System.Net;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.UnitTests.Raft;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Raft;

/// <summary>A non-voter beside three voters, all in this process.</summary>
public sealed class LogFeedTests : InProcessGroup
{
    private readonly Registry registry = new();
    private ulong sequence;

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Non_voter_catches_up_by_snapshot_and_survives_a_restart_and_the_loss_of_the_leader(string transport)
    {
        await StartAsync(transport, adjust: options => options with { NonVoters = registry, SnapshotAfterEntries = 10, RetainedBytes = 200 });
        await CompactAsync();
        Voter reader = await JoinAsync();
        await AgreeAsync(reader);
        Assert.True(reader.Node.GetStatus().SnapshotIndex > 0);
        Assert.All(Voters, static node => Assert.Equal(3, node.Node.Members.Length));

        await StopAsync(reader);
        await CompactAsync();
        reader = await StartAsync(reader.Options);
        await AgreeAsync(reader);

        await StopAsync(await LeaderAsync(null));
        await AgreeAsync(reader);

        // One voter and the non-voter are left.
        await StopAsync(Voters.First(node => node != reader && !node.Node.IsLeader));
        await Wait.UntilAsync("no Raft leader", () => Voters.All(static node => node.Node.LeaderEndPoint is null));
        await Assert.ThrowsAsync<NoLeaderException>(() => reader.Node.ReadBarrierAsync(TimeSpan.FromSeconds(1), CancellationToken.None));
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Node_gains_and_loses_its_vote_and_learns_of_its_removal(string transport)
    {
        await StartAsync(transport, adjust: options => options with { NonVoters = registry });
        await AgreeAsync(Voters[0]);
        Voter node = await JoinAsync();
        EndPoint address = node.Node.SelfEndPoint;
        await AgreeAsync(node);
        await ChangeAsync(leader => leader.AddMemberAsync(address, CancellationToken.None), MembershipChangeStatus.WantsNoVote);

        node.Node.WantsVote = true;
        await MakeLeaderAsync(node);
        await AgreeAsync(node);

        // The node is down while it loses its vote, so its log still lists it as a voter.
        await StopAsync(node);
        await ChangeAsync(leader => leader.RemoveMemberAsync(address, CancellationToken.None), MembershipChangeStatus.Done, MembershipChangeStatus.NotMember);
        node = await StartAsync(node.Options);
        await AgreeAsync(node);
        Assert.True(node.Node.IsNonVoter);

        registry.Addresses.Clear();
        await Wait.UntilAsync("the removal to be noticed", () => node.Node.IsRemoved);
    }

    [Fact]
    public async Task Non_voter_that_cannot_reach_the_leader_uses_another_voter()
    {
        await StartAsync("tcp", adjust: options => options with { NonVoters = registry });
        using var proxy = new RaftProxy();
        Voter hidden = await StartAsync(Joining(new(IPAddress.Loopback, proxy.Port)) with
        {
            BindEndPoint = new(IPAddress.Loopback, proxy.TargetPort),
            WantsVote = true,
        });
        await MakeLeaderAsync(hidden);
        await Task.WhenAll(Voters.Select(static voter => voter.Node.ReadBarrierAsync(Limit, CancellationToken.None)));

        // The voters keep the connections that they have.
        proxy.RefusesNew = true;
        Voter reader = await JoinAsync();
        await ProposeAsync(reader, 1, Limit);
        await reader.Node.ReadBarrierAsync(Limit, CancellationToken.None);
        Assert.Equal([1UL], Applied(reader));
    }

    private RaftOptions Joining(IPEndPoint self) => Voters[0].Options with
    {
        BindEndPoint = self,
        SelfEndPoint = self,
        InitialMembers = [],
        Join = true,
        WantsVote = false,
        DataDirectory = Path.Combine(Path.GetDirectoryName(Voters[0].Options.DataDirectory)!, $"{self.Port}"),
        Disk = new FaultDisk(),
    };

    private async Task<Voter> JoinAsync()
    {
        IPEndPoint self = NewAddress();
        Voter node = await StartAsync(Joining(self));
        await ChangeAsync(leader => leader.AddNonVoterAsync(self, RegisterAsync, CancellationToken.None), MembershipChangeStatus.Done);
        return node;

        Task<string?> RegisterAsync()
        {
            registry.Addresses.Add(RaftAddress.Format(self));
            return Task.FromResult<string?>(null);
        }
    }

    private async Task MakeLeaderAsync(Voter node)
    {
        EndPoint address = node.Node.SelfEndPoint;
        await ChangeAsync(leader => leader.AddMemberAsync(address, CancellationToken.None), MembershipChangeStatus.Done, MembershipChangeStatus.AlreadyMember);
        await Wait.UntilAsync("the new voter to lead", () => node.Node.TransferAsync(address, Limit, CancellationToken.None));
    }

    private Task ChangeAsync(Func<RaftNode, Task<MembershipChange>> change, params MembershipChangeStatus[] expected) =>
        Wait.UntilAsync($"{expected[0]}", async () => await change((await LeaderAsync(null)).Node) is var result && expected.Contains(result.Status));

    /// <summary>Commits entries until every voter has dropped the present end of its log.</summary>
    private async Task CompactAsync()
    {
        long end = Voters.Max(static voter => voter.Node.GetStatus().LastIndex);
        while (Voters.Exists(voter => voter.Node.GetStatus().SnapshotIndex < end + 20)) await ProposeAsync(Voters[0], ++sequence, Limit);
    }

    /// <summary>Proposes through a node, and checks that all nodes reach the same state.</summary>
    private async Task AgreeAsync(Voter proposer)
    {
        await ProposeAsync(proposer, ++sequence, Limit);
        await Task.WhenAll(Voters.Select(static node => node.Node.ReadBarrierAsync(Limit, CancellationToken.None)));
        Assert.Equal(sequence, Applied(proposer)[^1]);
        Assert.Single(Voters.Select(static node => node.Machine.State.Hash).Distinct());
    }

    private sealed class Registry : INonVoterRegistry
    {
        public ConcurrentBag<string> Addresses { get; } = [];

        public long Urgency => 0;

        public bool Contains(string address) => Addresses.Contains(address);
    }
}
