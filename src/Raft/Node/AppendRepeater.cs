using System.Diagnostics;
using System.Net;
using DotNext.IO.Log;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// Repeats an AppendEntries request while the follower is busy and the round needs its answer. DotNext deposes a leader
/// after one round without a majority, so one fsync above the request timeout would otherwise start an election.
/// </summary>
/// <param name="store">This node's log.</param>
/// <param name="self">This node's id in the log.</param>
/// <param name="ask">Asks a follower over the request channel; null when it does not answer.</param>
/// <param name="limit">The longest time for which one request is repeated.</param>
internal sealed class AppendRepeater(
    LogStore store, ClusterMemberId self, Func<EndPoint, CancellationToken, Task<LogFacts?>> ask, TimeSpan limit)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The followers that have answered their latest request. The library has one reader for each follower and term, and
    /// does not report when it drops one, so the entries expire.
    /// </summary>
    private readonly List<(object Reader, long At)> answered = [];

    /// <summary>Has the library send entries of the round that ends at <paramref name="endIndex"/>.</summary>
    public async ValueTask<TResult> SendAsync<TResult>(
        ILogEntryConsumer<IRaftLogEntry, TResult> reader, LogEntry[] entries, long startIndex, long endIndex,
        CancellationToken cancellation)
    {
        lock (answered) answered.RemoveAll(one => one.Reader == reader || Stopwatch.GetElapsedTime(one.At) > limit);
        TResult result;
        try
        {
            result = await reader.ReadAsync<LogEntry, LogEntry[]>(entries, null, cancellation);
        }
        catch (MemberUnavailableException error) when (error.Member is IRaftClusterMember follower)
        {
            if (await RepeatAsync(follower, entries, startIndex - 1, endIndex, cancellation) is not TResult late) throw;
            result = late;
        }

        lock (answered) answered.Add((reader, Stopwatch.GetTimestamp()));
        return result;
    }

    /// <remarks>The library's reader cannot be called twice: it advances its preceding index with every call.</remarks>
    private async Task<Result<ReplicationStatus>?> RepeatAsync(
        IRaftClusterMember follower, LogEntry[] entries, long preceding, long endIndex, CancellationToken cancellation)
    {
        // A round ends with an entry of the leader's own term. The token ends with that leadership.
        if (store.TermAt(endIndex) is not { } term || store.TermAt(preceding) is not { } precedingTerm) return null;
        long began = Stopwatch.GetTimestamp();
        bool wasBusy = true;
        while (!HasMajority() && await ask(follower.EndPoint, cancellation) is { } facts && (wasBusy || facts.IsBusy))
        {
            // A follower that has just finished its write gets one more request.
            wasBusy = facts.IsBusy;
            long committed = store.ToldCommitIndex;
            if (store.Term != new TermState(term, self)) return null;
            cancellation.ThrowIfCancellationRequested();
            try
            {
                return await follower.AppendEntriesAsync<LogEntry, LogEntry[]>(
                    term, entries, preceding, precedingTerm, committed, cancellation);
            }
            catch (MemberUnavailableException) when (Stopwatch.GetElapsedTime(began) < limit && !HasMajority())
            {
                await Task.Delay(Pause, cancellation);
            }
        }

        return null;
    }

    /// <summary>A round that commits nothing waits for every follower, and the others get no heartbeat meanwhile.</summary>
    private bool HasMajority()
    {
        lock (answered) return answered.Count >= store.Configuration.Members.Members.Count / 2;
    }
}
