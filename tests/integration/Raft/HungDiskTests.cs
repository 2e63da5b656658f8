using System.Text;
using DotNext.Net.Cluster;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.Raft.Transport;
using Patroni.Raft.RaftDriver.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Raft;

/// <summary>Three nodes in this process. The leader's disk hangs, but not its heartbeats, which need none; or it is lost in the middle of a request.</summary>
public sealed class HungDiskTests : InProcessGroup
{
    private readonly ManualResetEventSlim works = new(true);

    public override Task DisposeAsync()
    {
        works.Set();
        return base.DisposeAsync();
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Another_voter_leads_and_the_former_leader_follows_it_when_its_disk_is_back(string transport)
    {
        await StartAsync(transport);
        var former = await LeaderAsync(except: null);
        await ProposeAsync(former, 1, Limit);
        works.Reset();
        former.Disk.OnStep = _ => works.Wait();
        // Whoever proposes there is answered in time, whatever the answer.
        var answer = await Record.ExceptionAsync(() => ProposeAsync(former, 2, TimeSpan.FromSeconds(3)).WaitAsync(Limit));
        Assert.False(answer is TimeoutException, "a proposal waits for the disk");

        var next = await LeaderAsync(except: former);
        await ProposeAsync(next, 3, Limit);
        Assert.False(former.Node.IsLeader);

        works.Set();
        await ProposeAsync(former, 4, Limit);
        await DriverGroup.EventuallyAsync(
            () => Task.FromResult(Voters.All(static voter => Applied(voter).LastOrDefault() == 4)), "the last proposal on all nodes");
        Assert.Single(Voters.Select(static voter => voter.Machine.State.Hash).Distinct());
        Assert.Equal(new ulong[] { 1, 3, 4 }, Applied(former).Where(static sequence => sequence != 2));
    }

    /// <summary>A host that loses its power between two packets closes no connection.</summary>
    [Fact]
    public async Task Who_has_half_a_request_of_a_lost_leader_elects_the_next_one_all_the_same()
    {
        await StartAsync("http");
        var former = await LeaderAsync(except: null);
        await ProposeAsync(former, 1, Limit);
        var halves = await Task.WhenAll(Voters.Where(voter => voter != former).Select(voter => SendHalfAsync(former.Node, voter.Node)));
        await former.Node.DisposeAsync();
        await ProposeAsync(await LeaderAsync(except: former), 2, Limit);
        foreach (var half in halves)
        {
            await half.DisposeAsync();
        }
    }

    /// <summary>The beginning of what the library sends to a follower that lacks an entry.</summary>
    private static async Task<Stream> SendHalfAsync(RaftNode leader, RaftNode follower)
    {
        using var limit = new CancellationTokenSource(Limit);
        var dialer = new PeerDialer(leader.SelfEndPoint, null, static () => default, new PeerContacts());
        var stream = await dialer.OpenAsync(follower.SelfEndPoint, ConnectionPurpose.Http, limit.Token);
        var request = $"""
            POST /cluster-consensus/raft HTTP/1.1
            Host: follower
            X-Raft-Message-Type: AppendEntries
            X-Raft-Node-ID: {ClusterMemberId.FromEndPoint(leader.SelfEndPoint)}
            X-Request-ID: half
            X-Raft-Term: {leader.Term}
            X-Raft-Preceding-Record-Index: 0
            X-Raft-Preceding-Record-Term: 0
            X-Raft-Commit-Index: 0
            X-Raft-Entries-Count: 1
            Content-Type: application/octet-stream
            Content-Length: 1000

            and no more
            """;
        await stream.WriteAsync(Encoding.ASCII.GetBytes(request.ReplaceLineEndings("\r\n")), limit.Token);
        return stream;
    }
}
