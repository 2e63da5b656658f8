using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>Which criterion put the winner before the next best, with the numbers.</summary>
/// <param name="Rule">Stable id.</param>
/// <param name="Sentence">In words.</param>
public sealed record WinningRule(string Rule, string Sentence)
{
    /// <summary>The first criterion, in the order of <see cref="Members.CandidateOrder"/>, in which the two best candidates differ.</summary>
    public static WinningRule Of(NodeName winner, ImmutableArray<CandidateVerdict> candidates)
    {
        CandidateVerdict? best = candidates.FirstOrDefault(verdict => verdict.Node == winner);
        CandidateVerdict? next = candidates.FirstOrDefault(verdict => verdict.Eligible && verdict.Node != winner);
        if (best is null) return new("election.by-creation", $"{winner} bootstrapped the cluster");
        if (candidates.FirstOrDefault(static verdict => verdict.Rule == VerdictRule.Collations) is { } replaced)
            return new("election.by-collations", $"{winner} took over with the WAL of {replaced.Node}, which had other collation libraries");
        if (candidates.FirstOrDefault(static verdict => verdict.Rule == VerdictRule.Source) is { } source)
            return new("election.by-source", $"{winner} took over with the WAL of {source.Node}, which could not be promoted");
        if (next is null) return new("election.by-default", $"{winner} was the only eligible candidate, with WAL up to {best.EndOfWal}");
        if (best.Timeline != next.Timeline)
            return new("election.by-timeline", $"{winner} had a newer timeline ({best.Timeline}) than {next.Node} ({next.Timeline})");
        if (Matches(next.Why, Why.FeedsNotReady.Of()))
            return new("election.by-feeds", $"the logical replication slots were ready on {winner}, but not on {next.Node}");
        if (best.EndOfWal != next.EndOfWal)
            return new("election.by-end-of-wal",
                $"{winner} had the most WAL ({best.EndOfWal}), {Lsn.Lag(next.EndOfWal, best.EndOfWal)} bytes more than {next.Node} ({next.EndOfWal})");
        if (Matches(next.Why, Why.Unqueryable.Of()))
            return new("election.by-query", $"{winner} had as much WAL as {next.Node} ({best.EndOfWal}), which could not be queried");
        if (Matches(next.Why, Why.NoCarrier.Of()))
            return new("election.by-carrier", $"{winner} had as much WAL as {next.Node} ({best.EndOfWal}), which could not serve the virtual IP");
        if (Matches(next.Why, Why.LessReady.Of()))
            return new("election.by-rehearsal", $"{winner} had as much WAL as {next.Node} ({best.EndOfWal}), which had failed a rehearsal");
        if (Matches(next.Why, Why.ReplayBehind.Of()))
            return new("election.by-replay", $"{winner} had as much WAL as {next.Node} ({best.EndOfWal}) and less of it left to replay");
        if (Matches(next.Why, Why.OtherSite.Of()))
            return new("election.by-site", $"{winner} had as much WAL as {next.Node} ({best.EndOfWal}) and was in the old leader's site");
        if (best.FailoverPriority != next.FailoverPriority)
            return new("election.by-priority",
                $"{winner} had as much WAL as {next.Node} ({best.EndOfWal}) and a higher failover_priority "
                    + $"({best.FailoverPriority} against {next.FailoverPriority})");
        if (Matches(next.Why, Why.OtherCollations.Of()))
            return new("election.by-collations", $"{winner} had as much WAL as {next.Node} ({best.EndOfWal}), which had a collation mismatch");
        return new("election.by-name",
            $"{winner} tied with {next.Node} on WAL ({best.EndOfWal}) and failover_priority ({best.FailoverPriority}), and its name sorts first");
    }

    // GET /events carries a reason's sentence without its code.
    private static bool Matches(Grounds found, Grounds wanted) => found.Sentence == wanted.Sentence;
}
