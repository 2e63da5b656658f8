using System.Globalization;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Narrative;

namespace Patroni.Raft.Cli.Watching;

/// <summary>How many voters there are, and how many more may fail.</summary>
/// <param name="Voters">All of them.</param>
/// <param name="Up">Those that are there.</param>
/// <param name="IsLost">Whether the nodes themselves say that nothing can be decided.</param>
/// <param name="Limit">How many failures a failover survives.</param>
internal sealed record QuorumSight(int Voters, int Up, bool IsLost, FailoverLimit Limit)
{
    /// <summary>How many more may fail; negative when there is no quorum.</summary>
    public int Spare => IsLost ? Math.Min(-1, Up - VoterArithmetic.Majority(Voters)) : Up - VoterArithmetic.Majority(Voters);

    /// <summary>All of it in words.</summary>
    public string Sentence => string.Create(CultureInfo.InvariantCulture,
        $"{(Spare < 0 ? "no quorum, failover is impossible" : VoterArithmetic.Margin(Spare, Limit))}; {Up} of "
            + $"{Voters} voters are up, {VoterArithmetic.Majority(Voters)} {(VoterArithmetic.Majority(Voters) == 1 ? "is" : "are")} needed");

    /// <summary>
    /// Counts them. Who does not answer here is gone at once, before the others miss him; where only one node can be reached, the others' word counts.
    /// </summary>
    public static QuorumSight Of(ClusterSight sight) => new(
        sight.State.Peers.Values.Count(static peer => !peer.IsNonVoter),
        sight.State.Peers.Values.Count(peer => !peer.IsNonVoter && (sight.Answers(peer.Name.Value) ?? !IsAbsent(sight, peer.Name.Value))),
        sight.Now.Kind == nameof(SituationKind.NoQuorum),
        FailoverLimit.Of(sight.State));

    private static bool IsAbsent(ClusterSight sight, string name) =>
        sight.View.All.Any(member => member.Name == name && ClusterView.AbsentSince(member) is not null);
}
