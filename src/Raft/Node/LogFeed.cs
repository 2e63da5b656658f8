using System.Net;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.NonVoters;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// Fetches committed entries and snapshots from the Raft leader into the log of a non-voter. The consensus must not run
/// meanwhile. A committed entry may replace any other, so a deposed Raft leader can only delay the feed.
/// </summary>
internal sealed class LogFeed(EndPoint self, LogStore store, Applier applier, PeerRequestClient client, TimeSpan electionTimeout)
{
    private static readonly TimeSpan LongestPatience = TimeSpan.FromSeconds(60);
    private readonly TimeSpan usualPatience = electionTimeout + (2 * FeedSource.HoldTime);

    /// <summary>Requests that timed out in a row. Each doubles the next limit, so that a batch passes a slow network.</summary>
    private int timeouts;

    /// <summary>Whether the end of the log is not the Raft leader's, as on a former voter with uncommitted entries.</summary>
    private bool hasDiverged;

    /// <summary>
    /// Asks the voters, and any Raft leader that they name. Returns the Raft leader's answer, or else the newest member
    /// list that names this node. A Raft leader that only a voter can reach is asked through that voter from then on.
    /// </summary>
    public async Task<Standing> FindAsync(IEnumerable<EndPoint> voters, CancellationToken cancellation)
    {
        client.Detour = null;
        HashSet<EndPoint> asked = [self];
        List<Task<Standing?>> open = [.. voters.Where(asked.Add).Select(voter => AskAsync(voter, cancellation))];
        List<(EndPoint Leader, EndPoint Via)> detours = [];
        Standing? best = null;
        while (open.Count > 0)
        {
            Task<Standing?> done = await Task.WhenAny(open);
            open.Remove(done);
            if (await done is not { } answer) continue;
            if (answer.Kind is StandingKind.NonVoter or StandingKind.Removed) return answer;
            if (answer.Leader is { } leader && asked.Add(leader)) open.Add(AskAsync(leader, cancellation));
            if (answer is { Leader: { } named, From: { } voter } && !named.Equals(voter) && !named.Equals(self)) detours.Add((named, voter));
            if (best is null || (answer.Kind, answer.Mark?.Index ?? 0).CompareTo((best.Kind, best.Mark?.Index ?? 0)) > 0) best = answer;
        }

        foreach ((EndPoint leader, EndPoint via) in detours)
        {
            client.Detour = new(leader, via);
            if (await AskAsync(leader, cancellation) is { Kind: StandingKind.NonVoter or StandingKind.Removed } answer) return answer;
        }

        client.Detour = null;
        return best ?? new(StandingKind.Unknown);
    }

    /// <summary>Fetches and stores one batch.</summary>
    /// <returns>False when that node does not feed this node any more.</returns>
    /// <exception cref="LogRefusedException">The entries contradict committed entries of this log.</exception>
    public async Task<bool> PullAsync(EndPoint leader, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(TimeSpan.FromTicks(Math.Min(usualPatience.Ticks << Math.Min(timeouts, 5), LongestPatience.Ticks)));
        try
        {
            long index = hasDiverged ? store.CommitIndex : store.LastIndex;
            bool mayHold = index == store.CommitIndex && index > 0;
            FeedAnswer answer = await client.FeedAsync(leader, self, index, store.TermAt(index) ?? 0, mayHold, limit.Token);
            timeouts = 0;
            if (answer.Status == FeedStatus.Refused || (answer.Status == FeedStatus.Mismatch && hasDiverged)) return false;
            if (answer.Term > store.Term.Term) await store.UpdateTermAsync(answer.Term);
            if (answer.Status == FeedStatus.Entries) await AppendAsync(index, answer);
            if (answer.Status == FeedStatus.Snapshot) await InstallAsync(leader, answer, cancellation);
            hasDiverged = answer.Status == FeedStatus.Mismatch || (hasDiverged && store.CommitIndex < store.LastIndex);
            applier.Signal();
            return true;
        }
        catch (Exception e) when (e is IOException or InvalidDataException || (e is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            if (e is OperationCanceledException) timeouts++;
            return false;
        }
    }

    private async Task AppendAsync(long index, FeedAnswer answer)
    {
        if (answer.Initial is { } initial) await store.SetInitialMembersAsync(initial);
        if (answer.Entries.Count > 0) await store.AppendReplicatedAsync(index + 1, answer.Entries);
        long committed = Math.Min(answer.Index, index + answer.Entries.Count);
        store.Agree(new(store.Term.Term, committed));
        store.Commit(committed);
    }

    private async Task InstallAsync(EndPoint leader, FeedAnswer answer, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(LongestPatience);
        (long index, ReadOnlyMemory<byte> content) = await client.FetchSnapshotAsync(leader, limit.Token);
        // After a newer snapshot was taken, the next request names that one.
        if (index == answer.Index) await store.InstallAsync(index, answer.IndexTerm, SnapshotContent.Decode(content.Span));
    }

    private async Task<Standing?> AskAsync(EndPoint peer, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(electionTimeout + FeedSource.HoldTime);
        try
        {
            return await client.StandingAsync(peer, self, limit.Token) with { From = peer };
        }
        catch (Exception e) when (e is IOException or InvalidDataException or OperationCanceledException)
        {
            return null;
        }
    }
}
