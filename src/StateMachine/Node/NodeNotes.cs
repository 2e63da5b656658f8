using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>The problems that follow from a node's decision. The id of a rule of kind Trouble is the code of its problem.</summary>
internal static class NodeNotes
{
    /// <summary>The problems after a decision. An action that runs keeps the earlier ones, because it is usually the attempt to fix them.</summary>
    public static ProblemList Of(Decision decision, NodeView view, ProblemList before)
    {
        ProblemList found = ProblemList.Of(
        [
            StallRules.Note(view) is { } stall ? new(ProblemCodes.Stalled, stall) : null,
            view.Server is ServerRefusing refusing ? new(ProblemCodes.RefusesAgent, refusing.Reason) : null,
            decision.IsTrouble ? new(decision.Rule.Id, decision.Reason) : null,
            NodeDecisions.Failure(view),
        ]);
        return found.IsEmpty && view.IsBusy ? before : found;
    }
}
