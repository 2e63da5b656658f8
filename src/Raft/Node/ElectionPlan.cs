using System.Collections.Immutable;
using System.Net;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// How this node takes part in a Raft election that DotNext cannot finish with its usual settings (findings 17 to 19
/// of docs/contributing/raft-log.md). A plan changes timeouts, and the candidates that are heard. It never changes a quorum.
/// </summary>
/// <param name="FsyncAllowance">The time allowed for one fsync; zero with the configured timeouts.</param>
/// <param name="Rank">The number of better candidates, which get their turn first while disks are slow.</param>
/// <param name="UnknownCandidates">
/// Candidates outside this node's member list that may get its vote. This node is no candidate meanwhile.
/// </param>
/// <param name="Term">A term to adopt first, or 0.</param>
internal sealed record ElectionPlan(
    TimeSpan FsyncAllowance, int Rank, ImmutableHashSet<EndPoint> UnknownCandidates, long Term)
{
    private const int LastRank = 3;

    public static ElectionPlan Usual { get; } = new(TimeSpan.Zero, 0, [], 0);

    public bool VotesOnly => !UnknownCandidates.IsEmpty;

    public bool IsUsual => FsyncAllowance == TimeSpan.Zero && !VotesOnly;

    /// <summary>
    /// Whether the two fsyncs of a vote need longer timeouts. A disk above the upper limit counts as hung: no lease
    /// could be renewed on it, and short timeouts give the earliest election when it recovers.
    /// </summary>
    public static bool IsSlow(TimeSpan fsync, TimeSpan electionTimeout) =>
        fsync > 0.4 * electionTimeout && fsync <= 5 * electionTimeout;

    /// <summary>The plan to change to, for a node that knows no leader; null to keep this plan.</summary>
    /// <param name="self">This node.</param>
    /// <param name="peers">The other nodes that answered, including nodes outside the member list.</param>
    /// <param name="electionTimeout">The configured lower bound.</param>
    public ElectionPlan? Next(NodeFacts self, IReadOnlyList<NodeFacts> peers, TimeSpan electionTimeout)
    {
        if (self.Log is not { } own || peers.Any(static peer => peer.Self.Equals(peer.Leader))) return null;
        // After a restart the library would make a sole member leader without opening a term.
        if (self.Members is [var sole] && sole.Equals(self.Self)) return null;
        NodeFacts[] nodes = [self, .. peers.Where(static peer => peer.Log is not null)];
        NodeFacts[] supporters = [.. VotersOf(self, nodes).Where(voter => !voter.Log!.IsAheadOf(own))];
        bool canWin = self.Members.Contains(self.Self) && supporters.Length > self.Members.Length / 2;

        // A node that can win stays a candidate: the unknown candidate may be unable to reach its own majority.
        ImmutableHashSet<EndPoint> unknown = canWin
            ? []
            : [.. nodes.Where(node => IsUnknownCandidate(node, self)).Select(static node => node.Self)];

        // A pre-vote asks for the next term, so a voter that is one term ahead still grants it.
        long term = canWin ? supporters.Max(static voter => voter.Log!.Term) : 0;
        if (term <= own.Term + 1) term = 0;

        NodeFacts[] bestFirst = [.. nodes.OrderByDescending(static node => (node.Log!.LastTerm, node.Log.LastIndex))
            .ThenBy(static node => RaftAddress.Format(node.Self), StringComparer.Ordinal)];
        TimeSpan allowance = AllowanceFor(MajorityFsync(bestFirst[0], nodes), electionTimeout);
        if (allowance == FsyncAllowance && unknown.SetEquals(UnknownCandidates) && term == 0) return null;
        return new(allowance, Math.Min(Array.IndexOf(bestFirst, self), LastRank), unknown, term);
    }

    private static IEnumerable<NodeFacts> VotersOf(NodeFacts candidate, NodeFacts[] nodes) =>
        nodes.Where(node => candidate.Members.Contains(node.Self));

    private static bool IsUnknownCandidate(NodeFacts node, NodeFacts self) =>
        !self.Members.Contains(node.Self) && node.Members.Contains(self.Self) && node.Log!.IsAheadOf(self.Log!);

    /// <summary>The slowest disk of the fastest majority; null when no majority answered.</summary>
    private static TimeSpan? MajorityFsync(NodeFacts candidate, NodeFacts[] nodes) =>
        VotersOf(candidate, nodes).Select(static voter => (TimeSpan?)voter.Log!.FsyncTime).Order()
            .ElementAtOrDefault(candidate.Members.Length / 2);

    /// <summary>Every change of plan restarts the election timer, so small variations keep the allowance.</summary>
    private TimeSpan AllowanceFor(TimeSpan? measured, TimeSpan electionTimeout)
    {
        if (measured is not { } fsync || (fsync <= FsyncAllowance && fsync > FsyncAllowance / 3)) return FsyncAllowance;
        return IsSlow(fsync, electionTimeout) ? 1.25 * fsync : TimeSpan.Zero;
    }
}
