using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>raft.problems</c> of a node or a member.</summary>
internal static class ProblemsDocument
{
    /// <summary>An election of the Raft leader takes much less.</summary>
    private const long NoQuorumAfterMs = 5_000;

    private static readonly MemberProblem NoQuorum = new(ProblemCodes.NoQuorum, "this node cannot reach a majority of the Raft group, "
        + "so its view of the cluster may be out of date. Run 'patroni-raft raft status', and start or reconnect the missing voters");

    /// <summary>The problems of the node that is asked, including the one that it cannot report through the log.</summary>
    public static ProblemList Of(NodeSnapshot snapshot) =>
        ProblemList.Of([.. ProblemList.In(snapshot.Report).Items, snapshot.GroupSilentMs >= NoQuorumAfterMs && !snapshot.IsRemoved ? NoQuorum : null]);

    /// <summary>Null if there is no problem.</summary>
    public static IReadOnlyList<ProblemInfo>? Build(ProblemList problems) =>
        Omitted.IfEmpty(problems.Items.Select(static problem => new ProblemInfo(problem.Code, problem.Message)));
}
