using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Applies the ranks of the catalog to the members. A rank never makes a member ineligible.</summary>
internal static class CandidateRank
{
    /// <summary>How much would be wrong if a member became the primary. A lower number is better, and 0 means nothing.</summary>
    public static int Of(ClusterState state, NodeName node) => state.Members.GetValueOrDefault(node) is { } member
        ? CodesAgainst(state, member).Select(code => RankOf(code).At(state.FeatureLevel)).DefaultIfEmpty().Max()
        : 0;

    /// <summary>The problem of a primary on which applications fail while a standby has no such fault, or null.</summary>
    public static MemberProblem? OfImpairedPrimary(ClusterState state)
    {
        if (state is not { Leadership: Led, IsStandbyCluster: false, Leader: { } name }
            || state.Members.GetValueOrDefault(name) is not { Presence: MemberPresence.Alive } leader
            || leader.Report.Problems.Items.FirstOrDefault(FailsQueries) is not { } fault) return null;
        NodeName[] sound =
        [
            .. from verdict in Takeover.Assess(state, TakeoverPurpose.Switchover).Verdicts
               // Under load, the age of a report alone can look like lag.
               where verdict.Obstacles.All(static obstacle => obstacle.Kind == ObstacleKind.Lag)
               where verdict.Member.Name != name && !verdict.Member.Report.Problems.Items.Any(FailsQueries)
               orderby Of(state, verdict.Member.Name)
               select verdict.Member.Name,
        ];
        return sound is not [var successor, ..] ? null
            : new(ProblemCodes.ImpairedPrimary, $"applications can fail on the primary {name} because of {fault.Code}, which "
                + $"{successor} does not report; run 'patroni-raft switchover --candidate {successor}'");
    }

    private static Rank RankOf(string code) => ConditionCatalog.Of(code).Rank;

    private static bool FailsQueries(MemberProblem problem) => RankOf(problem.Code) == Rank.QueriesFail;

    private static IEnumerable<string> CodesAgainst(ClusterState state, Member member)
    {
        foreach (MemberProblem problem in member.Report.Problems.Items)
            if (RankOf(problem.Code) != Rank.Unreachable) yield return problem.Code;
        if (state.Members.Values.Any(other => RehearsalRules.IsRejected(other, member.Name)))
            yield return ProblemCodes.ReplicationLogin;
        if (ProxyRules.IsMissing(state, member)) yield return ProblemCodes.ProxyOutdated;
    }
}
