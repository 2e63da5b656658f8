using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.NonVoters;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// The Raft leader's side of <see cref="LogFeed"/>. It only answers requests, so a dead non-voter costs nothing. Routine
/// entries are collected for <see cref="HoldTime"/>: otherwise every node would wake for the report of every other node.
/// </summary>
internal sealed class FeedSource(RaftNode node, LogStore store, Applier applier, RaftOptions options)
{
    /// <summary>How long a request is held while there is no urgent entry.</summary>
    public static readonly TimeSpan HoldTime = TimeSpan.FromSeconds(1);

    private readonly Lock gate = new();
    private readonly ConcurrentDictionary<string, long> askedAt = new();
    private TaskCompletionSource? held;
    private long urgentIndex;

    /// <summary>Time since a non-voter last asked for entries; null if it never did.</summary>
    public TimeSpan? SinceAsked(string address) => askedAt.TryGetValue(address, out long at) ? Stopwatch.GetElapsedTime(at) : null;

    /// <summary>Sends the committed entries up to an index without delay.</summary>
    public void Expedite(long index)
    {
        lock (gate)
        {
            if (index <= urgentIndex) return;
            urgentIndex = index;
            held?.TrySetResult();
            held = null;
        }
    }

    /// <summary>The mark for a node outside of the voters; null while the member list is not committed.</summary>
    public NonVoterMark? MarkFor(EndPoint address)
    {
        long committed = store.CommitIndex;
        (long index, GroupConfiguration voters) = store.Configuration;
        return index <= committed && !voters.Members.Contains(address) && store.TermAt(committed) is { } term
            ? new(committed, term, voters)
            : null;
    }

    public async Task<Standing> StandingAsync(EndPoint asker, CancellationToken cancellation)
    {
        if (Known(asker) is { } known) return known;
        try
        {
            // A removal is final, so the answer must not come from an outdated state.
            await node.ReadBarrierAsync(options.ElectionTimeoutUpper, cancellation);
            return Known(asker) ?? new(StandingKind.Removed, node.SelfEndPoint);
        }
        catch (Exception e) when (e is NoLeaderException or RaftStoppedException)
        {
            return new(StandingKind.Unknown);
        }
    }

    /// <summary>The committed entries after an entry of the asking node's log.</summary>
    public async Task<FeedAnswer> ReadAsync(EndPoint asker, long index, long term, bool mayHold, CancellationToken cancellation)
    {
        if (!Feeds(asker)) return new(FeedStatus.Refused);
        askedAt[RaftAddress.Format(asker)] = Stopwatch.GetTimestamp();
        if (mayHold) await HoldAsync(index, cancellation);

        // Read before the second check, so that a removed node never receives its own removal and registers again.
        long applied = applier.AppliedIndex;
        if (!Feeds(asker)) return new(FeedStatus.Refused);
        if (index < store.BaseIndex)
        {
            long snapshot = store.SnapshotIndex;
            return store.TermAt(snapshot) is { } last ? new(FeedStatus.Snapshot, node.Term, snapshot, last) : new(FeedStatus.Mismatch);
        }

        if (store.TermAt(index) != term) return new(FeedStatus.Mismatch);
        return new(FeedStatus.Entries, node.Term, applied)
        {
            Entries = store.Slice(index + 1, applied, options.BatchBytesLimit),
            Initial = index == 0 ? store.InitialMembers : null,
        };
    }

    /// <summary>Null when this node leads, and knows the asking node neither as a voter nor as a non-voter.</summary>
    private Standing? Known(EndPoint asker)
    {
        // A node is listed before it loses its vote, and until it has a vote. Two looks cover both changes.
        bool wasListed = IsListed(asker);
        (long index, GroupConfiguration voters) = store.Configuration;
        if (voters.Members.Contains(asker)) return new(StandingKind.Voter, node.LeaderEndPoint, new(index, 0, voters));
        if (!node.IsLeader) return new(StandingKind.Unknown, node.LeaderEndPoint);
        if (!wasListed && !IsListed(asker)) return null;
        return MarkFor(asker) is { } mark ? new(StandingKind.NonVoter, node.SelfEndPoint, mark) : new(StandingKind.Unknown);
    }

    private async Task HoldAsync(long index, CancellationToken cancellation)
    {
        Task? released = null;
        lock (gate)
        {
            if (index >= urgentIndex) released = (held ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }

        // Not WaitAsync with a timeout: its exception would be the greater part of the work of an idle feed.
        if (released is not null) await Task.WhenAny(released, Task.Delay(HoldTime, cancellation));
        await applier.WaitAsync(Volatile.Read(ref urgentIndex), cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private bool Feeds(EndPoint asker) => node.IsLeader && IsListed(asker) && !store.Configuration.Members.Members.Contains(asker);

    private bool IsListed(EndPoint address) => options.NonVoters?.Contains(RaftAddress.Format(address)) == true;
}
