using System.Net;
using DotNext.IO;
using DotNext.IO.Log;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.Raft.Transport;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

/// <summary>The leader of term 2 in a group of three sends entry 2, which follows an entry of term 1.</summary>
public sealed class AppendRepeaterTests : LogTestBase, IAsyncLifetime
{
    private readonly LogStore log = Open(NewDisk());

    public async Task InitializeAsync()
    {
        await log.OpenTermAsync();
        await log.OpenTermAsync();
    }

    public async Task DisposeAsync() => await log.DisposeAsync();

    [Fact]
    public async Task Busy_follower_gets_the_same_request_until_it_answers()
    {
        var follower = new Follower(failures: 3);
        await SendAsync(Repeater(isBusy: true), follower);
        Assert.Equal([(2, 1, 1), (2, 1, 1), (2, 1, 1)], follower.Repeated);
    }

    [Theory]
    [InlineData(null, 60, 0)]
    [InlineData(false, 60, 1)]
    [InlineData(true, 0, 1)]
    public async Task Silent_idle_or_hung_follower_is_given_up(bool? isBusy, int limitSeconds, int repeats) =>
        Assert.Equal(repeats, await RepeatsAsync(Repeater(isBusy, limitSeconds)));

    [Fact]
    public async Task Round_with_a_majority_is_not_prolonged()
    {
        var repeater = Repeater(isBusy: true);
        await SendAsync(repeater, new Follower(failures: 0));
        Assert.Equal(0, await RepeatsAsync(repeater));
    }

    [Fact]
    public async Task Deposed_leader_repeats_nothing()
    {
        await log.UpdateTermAsync(3);
        Assert.Equal(0, await RepeatsAsync(Repeater(isBusy: true)));
    }

    private static async Task SendAsync(AppendRepeater repeater, Follower follower) =>
        await repeater.SendAsync(follower, [NoOp(2)], 2, 2, CancellationToken.None);

    private static async Task<int> RepeatsAsync(AppendRepeater repeater)
    {
        var follower = new Follower(failures: 5);
        await Assert.ThrowsAsync<MemberUnavailableException>(() => SendAsync(repeater, follower));
        return follower.Repeated.Count;
    }

    private AppendRepeater Repeater(bool? isBusy, int limitSeconds = 60) => new(
        log, Self, (_, _) => Task.FromResult(isBusy is { } busy ? new LogFacts(2, 1, 1, default, busy) : null),
        TimeSpan.FromSeconds(limitSeconds));

    private sealed class Follower(int failures) : IRaftClusterMember, ILogEntryConsumer<IRaftLogEntry, Result<ReplicationStatus>>
    {
        public List<(long Term, long PrecedingIndex, long PrecedingTerm)> Repeated { get; } = [];
        public EndPoint EndPoint { get; } = new IPEndPoint(IPAddress.Loopback, 2);
        public bool IsLeader => false;
        public bool IsRemote => true;
        public ClusterMemberStatus Status => default;
        ref IRaftClusterMember.ReplicationState IRaftClusterMember.State => throw new NotSupportedException();

        public event Action<ClusterMemberStatusChangedEventArgs> MemberStatusChanged { add { } remove { } }

        ValueTask<Result<ReplicationStatus>> ILogEntryConsumer<IRaftLogEntry, Result<ReplicationStatus>>.ReadAsync<TEntry, TList>(
            TList entries, long? snapshotIndex, CancellationToken cancellation) => new(Answer());

        Task<Result<ReplicationStatus>> IRaftClusterMember.AppendEntriesAsync<TEntry, TList>(
            long term, TList entries, long prevLogIndex, long prevLogTerm, long commitIndex, CancellationToken cancellation)
        {
            Repeated.Add((term, prevLogIndex, prevLogTerm));
            return Task.FromResult(Answer());
        }

        public Task<Result<bool>> VoteAsync(long term, long index, long lastTerm, CancellationToken cancellation) =>
            throw new NotSupportedException();
        public Task<Result<HeartbeatResult>> InstallSnapshotAsync(
            long term, IRaftLogEntry snapshot, long index, IDataTransferObject members, long version, CancellationToken cancellation) =>
            throw new NotSupportedException();
        public Task<long?> SynchronizeAsync(long index, CancellationToken cancellation) => throw new NotSupportedException();
        public ValueTask CancelPendingRequestsAsync() => throw new NotSupportedException();
        public Task<bool> ResignAsync(CancellationToken cancellation) => throw new NotSupportedException();
        public ValueTask<IReadOnlyDictionary<string, string>> GetMetadataAsync(bool refresh, CancellationToken cancellation) =>
            throw new NotSupportedException();

        private Result<ReplicationStatus> Answer() => failures-- > 0 ? throw new MemberUnavailableException(this) : default;
    }
}
