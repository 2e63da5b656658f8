using System.Net;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <content>Watches leadership (the library's event alone is not enough), fixes the group's identity, notices a removal.</content>
public sealed partial class RaftNode
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(250);
    /// <summary>While a leader is known, the library tells of every change; what is left to look for is a write that does not end.</summary>
    private static readonly TimeSpan SettledLookInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RemovalCheckInterval = TimeSpan.FromSeconds(1);
    private readonly SemaphoreSlim wake = new(0, int.MaxValue);
    private volatile LeadershipChange leadership = new(false, null, 0);
    private volatile TaskCompletionSource leadershipMoved = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long leadershipChanges;
    private int woken;

    private void Wake()
    {
        if (Interlocked.Exchange(ref woken, 1) == 0)
        {
            wake.Release();
        }
    }

    /// <summary>
    /// After each commit: another leader has a higher term, so as long as the noted one is known there is nothing to see, and the loop would only take the
    /// processor from the next commit.
    /// </summary>
    private void WakeUnlessSettled()
    {
        if (!IsSettled)
        {
            Wake();
        }
    }

    private bool IsSettled
        => leadership is { Leader: { } leader } noted && noted.IsLeader == leader.Equals(SelfEndPoint) && noted.Term == Term && meta.Identity.IsKnown;

    private async Task MonitorAsync()
    {
        var token = stopping.Token;
        var leaderless = TimeSpan.Zero;
        var silent = TimeSpan.Zero;
        var since = Environment.TickCount64;
        // Beside this loop: a peer that does not answer must not delay the news of a leader.
        var removal = Task.CompletedTask;
        // Who still catches up with the log to be added is in nobody's configuration either.
        var hasBelonged = !options.Join;
        var collector = new RequestCollector(SelfEndPoint, client, new Requests(this));
        while (!token.IsCancellationRequested && !wantsFeed && cluster is { } current)
        {
            if (NewerGeneration > 0)
            {
                await LeaveOldGenerationAsync();
                break;
            }

            var wasLed = leadership.Leader is not null;
            Look(current);
            KeepConnections(current, collector);
            if (leadership.IsLeader && !meta.Identity.IsKnown)
            {
                await ProposeIdentityAsync(current, token);
            }

            var now = Environment.TickCount64;
            var passed = TimeSpan.FromMilliseconds(wasLed ? Math.Min(now - since, LookInterval.TotalMilliseconds) : now - since);
            leaderless = leadership.Leader is null ? leaderless + passed : TimeSpan.Zero;
            silent = leadership.Leader is null ? silent + passed : TimeSpan.Zero;
            since = now;
            // After the first election that came to nothing: whoever is removed must send its readers away before a ttl is over.
            hasBelonged = hasBelonged || store!.Configuration.Members.Members.Contains(SelfEndPoint);
            ReviewRemoval();
            if (removal.IsCompleted && MayHaveNoVote())
            {
                await removal;
                removal = CheckStandingAsync(token);
            }
            else if (mark is null && hasBelonged && leaderless > options.ElectionTimeoutUpper && removal.IsCompleted)
            {
                leaderless = options.ElectionTimeoutUpper - RemovalCheckInterval;
                await removal;
                removal = CheckRemovalAsync(token);
            }

            try
            {
                if (await LeaveIfStalledAsync(current, token) || await ReviewElectionAsync(silent, token))
                {
                    continue;
                }

                if (await ReviewTransportAsync(silent > 2 * options.ElectionTimeoutUpper, token))
                {
                    silent = TimeSpan.Zero;
                    continue;
                }

                await wake.WaitAsync(IsSettled && store!.WritingFor < LookInterval ? SettledLookInterval : LookInterval, token);
            }
            catch (OperationCanceledException)
            {
                break;
            }

            // What is looked at next must not be read before this is seen: whoever changes it then would wake nobody.
            Interlocked.Exchange(ref woken, 0);
        }

        await removal;
    }

    /// <summary>Prepares what is needed when the leader is lost or its port is blocked.</summary>
    private void KeepConnections(ConsensusRun current, RequestCollector collector)
    {
        var members = Members;
        foreach (var member in members.OfType<DnsEndPoint>())
        {
            PeerResolver.Shared.Prepare(member.Host);
        }

        if (meta.Identity.IsKnown && current.LeadershipOrNull is { } leading)
        {
            collector.Keep(members, leading);
        }
    }

    private void Look(ConsensusRun current) => Note(new(current.IsLeading, current.Leader, Term));

    private void Note(LeadershipChange seen)
    {
        var before = leadership;
        if (seen == before)
        {
            return;
        }

        if (seen.IsLeader && !before.IsLeader) Volatile.Write(ref ledSinceMs, Environment.TickCount64);
        leadership = seen;
        if (seen.IsLeader != before.IsLeader || !Equals(seen.Leader, before.Leader))
        {
            Interlocked.Increment(ref leadershipChanges);
            if (seen.Leader is null)
            {
                LogNoLeader(logger, seen.Term);
            }
            else if (seen.IsLeader == seen.Leader.Equals(SelfEndPoint))
            {
                // The library updates the two values separately, so they can disagree for a moment.
                LogLeadership(logger, seen.IsLeader ? "this node" : "another node", RaftAddress.Format(seen.Leader), seen.Term);
            }
        }

        Interlocked.Exchange(ref leadershipMoved, new(TaskCreationOptions.RunContinuationsAsynchronously)).TrySetResult();
        LeadershipChanged?.Invoke(seen);
    }

    private async Task ProposeIdentityAsync(ConsensusRun current, CancellationToken cancellation)
    {
        var entry = new LogEntry(Term, EntryKind.Identity, new GroupIdentity(Guid.NewGuid(), 1).Encode());
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(options.ElectionTimeoutUpper * 2);
        try
        {
            await current.ReplicateAsync(entry, timeout.Token);
        }
        catch (Exception e) when (IsProposalFailure(e))
        {
            // The next leader, or this one again, proposes another; the first that is committed counts.
        }
    }

    /// <summary>A removed node hears nothing any more, and nobody tells it (finding 14): it asks those who were members with it.</summary>
    private async Task CheckRemovalAsync(CancellationToken cancellation)
    {
        if (!meta.Identity.IsKnown || IsRemoved)
        {
            return;
        }

        // One alone may be behind, or be a leader that lost the others and does not know it: most of those that it names must say so.
        List<(EndPoint Peer, NodeFacts Facts)> without = [];
        var asked = Members.Concat(options.InitialMembers).Distinct().Where(peer => !peer.Equals(SelfEndPoint))
            .Select(peer => AskForGroupWithoutSelfAsync(peer, cancellation));
        await foreach (var answer in Task.WhenEach(asked))
        {
            if (await answer is not { } group)
            {
                continue;
            }

            without.Add(group);
            if (!IsRemoved && without.Exists(one => without.Count(other => one.Facts.Members.Contains(other.Peer)) * 2 > one.Facts.Members.Length))
            {
                NoteRemoval(group.Facts.Leader!);
            }
        }
    }

    /// <summary>
    /// A replacement receives the log before it is added, and finds its predecessor in that log under its own address. If
    /// the transfer pauses, it takes the predecessor's removal for its own. No leader sends to a removed node, so a node
    /// that has never registered and follows a leader again was mistaken.
    /// </summary>
    private void ReviewRemoval()
    {
        if (!IsRemoved || mark is not null || leadership.Leader is null || WasRegistered) return;
        if (!Voters.Members.Contains(SelfEndPoint)) return;
        IsRemoved = false;
        LogStillMember(logger, RaftAddress.Format(SelfEndPoint));
        LeadershipChanged?.Invoke(leadership);
    }

    private void NoteRemoval(EndPoint leader)
    {
        IsRemoved = true;
        LogRemoved(logger, RaftAddress.Format(SelfEndPoint), RaftAddress.Format(leader));
        Interlocked.Exchange(ref leadershipMoved, new(TaskCreationOptions.RunContinuationsAsynchronously)).TrySetResult();
        LeadershipChanged?.Invoke(leadership);
    }

    /// <summary>
    /// What a peer says of this node's group when it follows a leader in it and this node is no member; null when it says anything else, or nothing.
    /// </summary>
    private async Task<(EndPoint Peer, NodeFacts Facts)?> AskForGroupWithoutSelfAsync(EndPoint peer, CancellationToken cancellation)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(TimeSpan.FromSeconds(1));
        try
        {
            var facts = await client.GetFactsAsync(peer, timeout.Token);
            return facts.Identity == meta.Identity && facts.Leader is not null && facts.Members.Length > 0 && !facts.Members.Contains(SelfEndPoint)
                ? (peer, facts)
                : null;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // Not reachable: another one, or the next round, may tell.
            return null;
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "No Raft leader is known (term {Term}). Waiting for a Raft election")]
    private static partial void LogNoLeader(ILogger logger, long term);

    [LoggerMessage(Level = LogLevel.Information,
        Message = "Raft leader is {Leader} ({Which}), term {Term}. This role is independent of the PostgreSQL primary")]
    private static partial void LogLeadership(ILogger logger, string which, string leader, long term);

    [LoggerMessage(Level = LogLevel.Error,
        Message = "This node ({Self}) was removed from the Raft group, whose Raft leader is {Leader}. Stop this agent. "
            + "To join again, move its Raft directory away and start it with raft.join")]
    private static partial void LogRemoved(ILogger logger, string self, string leader);

    [LoggerMessage(Level = LogLevel.Information,
        Message = "This node ({Self}) is a member of the Raft group. The removal concerned its predecessor")]
    private static partial void LogStillMember(ILogger logger, string self);
}
