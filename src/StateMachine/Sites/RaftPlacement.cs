using System.Collections.Immutable;

namespace Patroni.Raft.StateMachine.Sites;

/// <summary>Judges the links between the voters. Each voter that was asked maps to the other voters that answered its probe.</summary>
public static class RaftPlacement
{
    /// <summary>
    /// The voter that should lead the Raft group instead, or null. A voter that the Raft leader cannot reach can neither renew a
    /// lease nor stand for election. The choice is strictly better than the present Raft leader, so the moves come to an end.
    /// </summary>
    /// <param name="leader">The Raft leader.</param>
    /// <param name="primary">The holder of the lease, or null.</param>
    /// <param name="reach">The results of the probes.</param>
    public static string? BetterLeader(string leader, string? primary, IReadOnlyDictionary<string, ImmutableHashSet<string>> reach)
    {
        (bool HasPrimary, int Voters) Score(string voter) =>
            (primary is null || voter == primary || reach[voter].Contains(primary), reach[voter].Count);
        // The Raft leader has a majority, but a voter that reaches fewer voters may have none.
        return reach.Keys.Where(voter => reach[voter].Count >= reach[leader].Count && Score(voter).CompareTo(Score(leader)) > 0)
            .OrderByDescending(Score).ThenBy(static voter => voter, StringComparer.Ordinal).FirstOrDefault();
    }

    /// <summary>The pairs of running voters of which one cannot reach the other. A voter that no probe reached is down, and is left out.</summary>
    public static ImmutableArray<(string From, string To)> CutLinks(IReadOnlyDictionary<string, ImmutableHashSet<string>> reach) =>
    [
        .. from source in reach.Keys.Order(StringComparer.Ordinal)
           from target in reach.Values.SelectMany(static reached => reached).Union(reach.Keys).Order(StringComparer.Ordinal)
           where source != target && !reach[source].Contains(target)
               && !(string.CompareOrdinal(target, source) < 0 && reach.GetValueOrDefault(target)?.Contains(source) == false)
           select (source, target),
    ];
}
