using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Http;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.RaftDriver;
using Patroni.Raft.RaftDriver.Harness;
using Patroni.Raft.UnitTests.Raft;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Raft;

/// <summary>Base of tests with Raft nodes in this process, on real sockets and on disks that the test controls.</summary>
public abstract class InProcessGroup : IAsyncLifetime
{
    private protected static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private readonly string directory = Directory.CreateTempSubdirectory("raft-group").FullName;

    private protected List<Voter> Voters { get; } = [];

    public Task InitializeAsync() => Task.CompletedTask;

    public virtual async Task DisposeAsync()
    {
        await Task.WhenAll(Voters.Select(static voter => voter.Node.DisposeAsync().AsTask()));
        Directory.Delete(directory, true);
    }

    private protected static ulong[] Applied(Voter voter) => [.. voter.Machine.Items().Select(static id => id.Sequence)];

    private protected static Task<ReadOnlyMemory<byte>> ProposeAsync(Voter voter, ulong sequence, TimeSpan timeout)
    {
        var id = new ProposalId(1, sequence);
        return voter.Node.ProposeAsync(id, ListMachine.Command(id, 100), timeout, CancellationToken.None);
    }

    private protected async Task<Voter> LeaderAsync(Voter? except)
    {
        Voter? leader = null;
        await DriverGroup.EventuallyAsync(
            () => Task.FromResult((leader = Voters.Find(voter => voter != except && voter.Node.IsLeader)) is not null),
            "a leader");
        return leader!;
    }

    /// <summary>Forms a group of three.</summary>
    private protected async Task StartAsync(string transport, int electionTimeoutMs = 300, int longestWriteMs = 1000,
        Func<RaftOptions, RaftOptions>? adjust = null)
    {
        ImmutableArray<EndPoint> members = [.. Enumerable.Range(0, 3).Select(static _ => NewAddress())];
        await Task.WhenAll(members.Cast<IPEndPoint>().Select(self => new RaftOptions
        {
            BindEndPoint = self,
            SelfEndPoint = self,
            InitialMembers = members,
            DataDirectory = Path.Combine(directory, $"{self.Port}"),
            Disk = new FaultDisk(),
            Transports = [transport == "http" ? HttpTransport.Instance : RaftTransport.Tcp],
            ElectionTimeoutLower = TimeSpan.FromMilliseconds(electionTimeoutMs),
            ElectionTimeoutUpper = TimeSpan.FromMilliseconds(2 * electionTimeoutMs),
            LongestWrite = TimeSpan.FromMilliseconds(longestWriteMs),
        }).Select(options => StartAsync(adjust?.Invoke(options) ?? options)));
    }

    /// <summary>Starts an empty node and makes it a voter.</summary>
    private protected async Task<Voter> AddAsync()
    {
        var self = NewAddress();
        var added = await StartAsync(Voters[0].Options with
        {
            BindEndPoint = self,
            SelfEndPoint = self,
            InitialMembers = [],
            Join = true,
            DataDirectory = Path.Combine(directory, $"{self.Port}"),
            Disk = new FaultDisk(),
        });
        await DriverGroup.EventuallyAsync(
            async () => (await (await LeaderAsync(null)).Node.AddMemberAsync(self, CancellationToken.None)).Status
                is MembershipChangeStatus.Done or MembershipChangeStatus.AlreadyMember && added.Node.IsMember,
            "the new voter");
        return added;
    }

    private protected async Task<Voter> StartAsync(RaftOptions options)
    {
        var machine = new ListMachine();
        var node = await RaftNode.StartAsync(options, machine, NullLoggerFactory.Instance, CancellationToken.None);
        var voter = new Voter(node, machine, options);
        lock (Voters) Voters.Add(voter);
        return voter;
    }

    private protected async Task StopAsync(params Voter[] voters)
    {
        Voters.RemoveAll(voters.Contains);
        await Task.WhenAll(voters.Select(static voter => voter.Node.DisposeAsync().AsTask()));
    }

    private protected static IPEndPoint NewAddress() => new(IPAddress.Loopback, Ports.Free());

    private protected sealed record Voter(RaftNode Node, ListMachine Machine, RaftOptions Options)
    {
        public FaultDisk Disk => (FaultDisk)Options.Disk!;
    }
}
