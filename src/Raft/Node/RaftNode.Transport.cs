using System.Net;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <content>
/// The transport in use, and the change to another one. Nothing of Raft's safety depends on it: log, term and vote stay, and nodes that use different
/// transports are to each other as if they were not reachable. So it is enough that all end with the same one.
/// </content>
public sealed partial class RaftNode
{
    private static readonly TimeSpan MoveCheckInterval = TimeSpan.FromSeconds(1);
    private readonly SemaphoreSlim consensusGate = new(1);
    private Func<RaftTransport, ConsensusRun>? createConsensus;
    private volatile RaftTransport transport;
    private volatile RaftTransport? next;
    private volatile bool isRestarting;
    private Task review = Task.CompletedTask;
    private long nextReview;
    private string moveWaitsFor = "";

    /// <summary>Over what the consensus runs now: maybe another one than configured, until all members are configured alike.</summary>
    public RaftTransport Transport => transport;

    /// <summary>
    /// Takes what the certificate files hold now, for connections that are made from now on: a node whose certificate has ended is refused by the others as
    /// soon as it connects again.
    /// </summary>
    /// <returns>Why they cannot be used, so that what was read before stays in use; null when they can, or there are none.</returns>
    public string? ReloadCertificates()
    {
        try
        {
            tls?.Reload();
            return null;
        }
        catch (RaftStartException unusable)
        {
            return unusable.Message;
        }
    }

    /// <summary>How long the others trust this node's certificate: after that no lost connection comes back. Null without certificate files.</summary>
    public CertificateTerm? CertificateTerm => tls?.Term;

    private RaftTransport Wanted => options.Transports[0];

    private RaftTransport? Find(string name) => options.Transports.FirstOrDefault(known => known.Name == name);

    /// <summary>
    /// Begins with what the group runs over now: a member whose configuration was changed first would otherwise be cut off until the others follow.
    /// </summary>
    private async Task ChooseTransportAsync(CancellationToken cancellation)
    {
        if (options.Transports.Length > 1)
        {
            transport = await ChooseAsync(cancellation) ?? Wanted;
        }
    }

    private async Task StartConsensusAsync(CancellationToken cancellation)
    {
        await consensusGate.WaitAsync(cancellation);
        try
        {
            if (disposed != 0 || stopped.Task.IsCompleted)
            {
                return;
            }

            var started = createConsensus!(transport);
            cluster = started;
            started.LeaderChanged += Wake;
            await started.StartAsync(cancellation);
        }
        finally
        {
            consensusGate.Release();
        }
    }

    private async Task StopConsensusAsync()
    {
        await consensusGate.WaitAsync(CancellationToken.None);
        try
        {
            if (Interlocked.Exchange(ref cluster, null) is not { } ending)
            {
                return;
            }

            using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(5));
            try
            {
                await ending.StopAsync(timeout.Token);
            }
            catch (Exception e) when (e is OperationCanceledException or IOException or RaftStoppedException or InvalidOperationException)
            {
                LogStopFailed(logger, ErrorText.Of(e));
            }

            await ending.DisposeAsync();
        }
        finally
        {
            consensusGate.Release();
        }
    }

    /// <summary>
    /// Looks, beside the caller, whether this node should use another transport: the leader moves the group when every member is configured for it, and who
    /// hears of no leader for longer than an election takes follows the others. Moves when that is known.
    /// </summary>
    /// <returns>Whether the consensus was begun anew.</returns>
    private async Task<bool> ReviewTransportAsync(bool isLeaderless, CancellationToken cancellation)
    {
        if (options.Transports.Length < 2)
        {
            return false;
        }

        if (Interlocked.Exchange(ref next, null) is not { } chosen)
        {
            if ((isLeaderless || (leadership.IsLeader && transport != Wanted)) && review.IsCompleted && Environment.TickCount64 >= nextReview)
            {
                nextReview = Environment.TickCount64 + (long)MoveCheckInterval.TotalMilliseconds;
                review = isLeaderless ? FollowAsync(cancellation) : MoveGroupAsync(cancellation);
            }

            return false;
        }

        if (chosen == transport)
        {
            return false;
        }

        LogMoves(logger, transport.Name, chosen.Name);
        await BeginAnewAsync(chosen, cancellation);
        return true;
    }

    /// <summary>Ends the consensus, whatever it is at, and begins it once more: as a follower.</summary>
    private async Task BeginAnewAsync(RaftTransport chosen, CancellationToken cancellation)
    {
        isRestarting = true;
        try
        {
            await StopConsensusAsync();
            transport = chosen;
            // The library must not see the term change between two steps of a request, so it is adopted while no consensus runs.
            if (plan.Term > Term)
            {
                // A refusal means that a higher term was written first. A failed write stops the node by itself.
                await store!.UpdateTermAsync(plan.Term).WaitAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await StartConsensusAsync(cancellation);
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            // Without a consensus the node would look alive and never hear of a leader again.
            stopped.TrySetException(new RaftStoppedException($"Cannot start Raft with the transport {chosen}: {ErrorText.Of(e)}", e));
            _ = stopped.Task.Exception;
        }
        finally
        {
            isRestarting = false;
        }
    }

    private async Task FollowAsync(CancellationToken cancellation)
    {
        try
        {
            Order(await ChooseAsync(cancellation));
        }
        catch (OperationCanceledException)
        {
            // The node is being stopped.
        }
    }

    /// <summary>What a node without a leader should use: that of a leader which others follow, else see <see cref="TransportChoice"/>.</summary>
    private async Task<RaftTransport?> ChooseAsync(CancellationToken cancellation)
    {
        List<NodeFacts> answered = [];
        await foreach (var answer in Task.WhenEach(AskMembers(cancellation)))
        {
            if ((await answer).Facts is not { HasLog: true } facts)
            {
                continue;
            }

            if (facts is { Leader: not null, Transport.Length: > 0 })
            {
                return Find(facts.Transport);
            }

            answered.Add(facts);
        }

        return Find(TransportChoice.WithoutLeader(transport.Name, Wanted.Name, answered));
    }

    /// <summary>Tells the followers, then moves itself, unless a member does not answer or is configured otherwise.</summary>
    private async Task MoveGroupAsync(CancellationToken cancellation)
    {
        try
        {
            var asked = await Task.WhenAll(AskMembers(cancellation));
            var waitsFor = string.Join(", ", asked.Where(one => one.Facts?.WantedTransport != Wanted.Name).Select(one => RaftAddress.Format(one.Member)));
            if (waitsFor.Length > 0)
            {
                if (waitsFor != moveWaitsFor)
                {
                    LogMoveWaits(logger, transport.Name, Wanted.Name, waitsFor);
                }

                moveWaitsFor = waitsFor;
                return;
            }

            moveWaitsFor = "";
            await Task.WhenAll(asked.Select(one => TellAsync(one.Member)));
            Order(Wanted);
        }
        catch (OperationCanceledException)
        {
            // The node is being stopped.
        }

        async Task TellAsync(EndPoint member)
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            limit.CancelAfter(options.ElectionTimeoutLower);
            try
            {
                await client.MoveAsync(member, Wanted.Name, limit.Token);
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                // It hears of no leader any more, and follows by itself.
            }
        }
    }

    /// <summary>Asks the other members who they are; null for one that does not answer within an election timeout.</summary>
    private IEnumerable<Task<(EndPoint Member, NodeFacts? Facts)>> AskMembers(CancellationToken cancellation)
        => Members.Where(member => !member.Equals(SelfEndPoint))
            .Select(async member => (member, await AskAsync(member, options.ElectionTimeoutUpper, cancellation)));

    /// <summary>The facts of a node of this group; null when it does not answer in time, or belongs to another group.</summary>
    private async Task<NodeFacts?> AskAsync(EndPoint peer, TimeSpan timeout, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(timeout);
        try
        {
            var facts = await client.GetFactsAsync(peer, limit.Token);
            // One that was killed early may not know its group's identity yet.
            return Hello.Judge(meta.Identity, facts.Identity) is HandshakeAnswer.Accepted ? facts : null;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
            return null;
        }
    }

    private void Order(RaftTransport? chosen)
    {
        if (chosen is not null && chosen != transport)
        {
            next = chosen;
            Wake();
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Switching the Raft transport from {From} to {To}. Cluster "
        + "changes wait for the next Raft election")]
    private static partial void LogMoves(ILogger logger, string from, string to);

    [LoggerMessage(Level = LogLevel.Warning,
        Message =
            "The Raft group still uses the transport {Running}. It switches to {Wanted} when these members are reachable "
                + "and have the same raft.transport: {Members}")]
    private static partial void LogMoveWaits(ILogger logger, string running, string wanted, string members);
}
