using System.Net;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft.Extensions;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>What a transport needs to run the library's consensus.</summary>
/// <param name="Options">Addresses and timings.</param>
/// <param name="Store">This node's log, for the member list.</param>
/// <param name="OpenLog">The log as the library sees it; takes this node's id in the transport's terms.</param>
/// <param name="Listener">Where handshaken connections of other nodes come from.</param>
/// <param name="Dialer">Opens connections to them.</param>
/// <param name="Loggers">Where the library logs.</param>
internal sealed record ConsensusSetup(
    RaftOptions Options, LogStore Store, Func<ClusterMemberId, DurableLog> OpenLog, PeerListener Listener, PeerDialer Dialer, ILoggerFactory Loggers)
{
    public ElectionPlan Plan { get; init; } = ElectionPlan.Usual;

    /// <summary>A connection needs no disk, so this limit is the same with every plan.</summary>
    public TimeSpan ConnectTimeout => Options.ElectionTimeoutLower * 0.9;

    /// <summary>
    /// At most the lower election timeout, or a hung member keeps the others from electing
    /// (finding 6 of docs/contributing/raft-log.md). A vote takes two fsyncs.
    /// </summary>
    public TimeSpan RequestTimeout => IsSlow ? (2 * Plan.FsyncAllowance) + (0.2 * Options.ElectionTimeoutLower) : ConnectTimeout;

    /// <summary>
    /// The shortest silence before an election. A candidate writes its term before it asks for votes, so on slow disks random timeouts alone would nearly
    /// always split the vote. The candidates take turns by rank instead.
    /// </summary>
    public TimeSpan ShortestSilence => IsSlow ? (RequestTimeout / 0.9) + (Plan.Rank * RequestTimeout) : Options.ElectionTimeoutLower;

    /// <summary>
    /// The longest silence before an election: half as long again as the shortest. A majority must have waited for the leader before anybody is elected, so
    /// that of three nodes the last survivor's silence counts; drawn from a wider range it would be longer, from a narrower one two would ask for votes at
    /// once.
    /// </summary>
    public TimeSpan LongestSilence => ShortestSilence
        + TimeSpan.FromTicks(Math.Min(Options.ElectionTimeoutLower.Ticks / 2, (Options.ElectionTimeoutUpper - Options.ElectionTimeoutLower).Ticks));

    /// <summary>Heartbeats in parts of <see cref="ShortestSilence"/>. Their interval is the same with every plan, because the followers' plans differ.</summary>
    public double HeartbeatThreshold => 0.4 * (Options.ElectionTimeoutLower / ShortestSilence);

    private bool IsSlow => Plan.FsyncAllowance > TimeSpan.Zero;

    /// <summary>Rounds in which a new member may catch up with the log.</summary>
    public const int WarmupRounds = 200;
}

/// <summary>The library's consensus over one transport, from its start until this node stops or changes to another transport.</summary>
internal abstract class ConsensusRun(IStandbyModeSupport cluster, DurableLog log, bool votesOnly) : IAsyncDisposable
{
    private const int OpeningRounds = 4;

    /// <summary>Maybe the leader changed; look.</summary>
    public event Action? LeaderChanged;

    /// <summary>Who leads as far as this node knows, itself included.</summary>
    public EndPoint? Leader => cluster.Leader is { } leader ? AddressOf(leader.EndPoint) : null;

    /// <summary>Cancelled when the present leadership of this node ends, and from the beginning while it does not lead.</summary>
    public CancellationToken Leadership => cluster.LeadershipToken;

    /// <summary>This node leads, and an entry of its own term is committed.</summary>
    public bool IsLeading => LeadershipOrNull is not null;

    /// <summary><see cref="Leadership"/> while <see cref="IsLeading"/>, else null.</summary>
    public CancellationToken? LeadershipOrNull
    {
        get
        {
            try
            {
                return Leadership is { IsCancellationRequested: false } token ? token : null;
            }
            catch (Exception e) when (e is System.Diagnostics.UnreachableException or ObjectDisposedException)
            {
                return null;
            }
        }
    }

    public async Task StartAsync(CancellationToken cancellation)
    {
        cluster.LeaderChanged += (sender, leader) =>
        {
            LeaderChanged?.Invoke();
            if (leader is { IsRemote: false }) _ = Task.Run(CommitTermAsync, CancellationToken.None);
        };
        await StartCoreAsync(cancellation);
    }

    /// <summary>
    /// The first round of a new leader carries no entry, and the library takes proposals only after an entry of the new term
    /// is committed. Without these rounds, the group would wait for the next heartbeat (finding 20 of docs/contributing/raft-log.md).
    /// </summary>
    private async Task CommitTermAsync()
    {
        try
        {
            for (int round = 0; round < OpeningRounds && !IsLeading; round++) await cluster.ForceReplicationAsync();
        }
        catch (Exception error) when (RaftNode.IsProposalFailure(error))
        {
            // The leadership has already ended.
        }
    }

    /// <summary>Afterwards nothing of this run reaches the log any more, whatever is still on its way through the library.</summary>
    public async Task StopAsync(CancellationToken cancellation)
    {
        try
        {
            await StopCoreAsync(cancellation);
        }
        finally
        {
            log.Close();
        }
    }

    public async ValueTask DisposeAsync()
    {
        log.Close();
        await DisposeCoreAsync();
        await log.DisposeAsync();
    }

    /// <summary>Appends an entry as leader and waits until it is committed.</summary>
    public ValueTask ReplicateAsync(LogEntry entry, CancellationToken cancellation) => cluster.ReplicateAsync(entry, cancellation);

    /// <summary>
    /// A round of heartbeats to a quorum, for as long as this node leads. Not the library's read barrier: that waits for every entry of the log too, also for
    /// those that a disk that hangs keeps from being committed, and would ask the next leader, or itself again and again.
    /// </summary>
    public async Task ConfirmLeadershipAsync(CancellationToken cancellation)
    {
        using var leading = CancellationTokenSource.CreateLinkedTokenSource(cancellation, Leadership);
        leading.Token.ThrowIfCancellationRequested();
        await cluster.ForceReplicationAsync(leading.Token);
    }

    /// <summary>Has the leader give up leadership, this node or another.</summary>
    public ValueTask<bool> ResignAsync(CancellationToken cancellation) => cluster.ResignAsync(cancellation);

    /// <summary>Gives up the leadership of this node, for as long as it has it: afterwards the library would ask the next leader to give up its own.</summary>
    public async Task<bool> StepDownAsync(CancellationToken cancellation)
    {
        using var leading = CancellationTokenSource.CreateLinkedTokenSource(cancellation, Leadership);
        leading.Token.ThrowIfCancellationRequested();
        return await cluster.ResignAsync(leading.Token);
    }

    /// <summary>Gives votes, but does not stand for election.</summary>
    public async Task StandAsideAsync(CancellationToken cancellation) => await cluster.EnableStandbyModeAsync(cancellation);

    public async Task StandAgainAsync(CancellationToken cancellation)
    {
        // The member list of such a run includes unknown candidates, so it must never be used to count a majority.
        if (!votesOnly) await cluster.RevertToNormalModeAsync(cancellation);
    }

    /// <returns>False when the node did not catch up.</returns>
    public abstract Task<bool> AddMemberAsync(EndPoint address, CancellationToken cancellation);

    public abstract Task<bool> RemoveMemberAsync(EndPoint address, CancellationToken cancellation);

    /// <summary>The address as configuration and log have it.</summary>
    public abstract EndPoint AddressOf(EndPoint member);

    protected abstract Task StartCoreAsync(CancellationToken cancellation);

    protected abstract Task StopCoreAsync(CancellationToken cancellation);

    protected abstract ValueTask DisposeCoreAsync();
}
