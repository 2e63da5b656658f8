using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>The problems that follow from a node's decision. The id of a rule of kind Trouble is the code of its problem.</summary>
internal static class NodeNotes
{
    private const long LongStartMs = 10_000;

    /// <summary>The problems after a decision. An action that runs keeps the earlier ones, because it is usually the attempt to fix them.</summary>
    public static ProblemList Of(Decision decision, NodeView view, ProblemList before)
    {
        ProblemList found = ProblemList.Of(
        [
            view.StateIsCurrent && StallRules.Note(view) is { } stall ? new(ProblemCodes.Stalled, stall) : null,
            view.Server is ServerRefusing refusing ? new(ProblemCodes.RefusesAgent, refusing.Reason) : null,
            RestoreCommandRules.Problem(view),
            decision.IsTrouble ? new(decision.Rule.Id, decision.Reason) : null,
            NodeFailures.Failure(view),
            LongStart(view),
            .. ConnectionRules.Problems(view),
            FailedNames(view),
        ]);
        return found.IsEmpty && view.IsBusy ? before : found;
    }

    private static MemberProblem? FailedNames(NodeView view) =>
        view.Server is PrimaryServer && view.Memory.Sync.IsFailing(view.NowMs)
            ? new(ProblemCodes.SynchronousNames, $"commits may be blocked, because the synchronous standbys cannot be changed: {view.Memory.Sync.Unapplied}")
            : null;

    private static MemberProblem? LongStart(NodeView view) =>
        view is { Server: ServerStarting { IsStopping: false } starting, State: { Leadership: Led led, IsStandbyCluster: false } }
        && led.Lease.Holder == view.Self && view.NowMs - starting.SinceMs > LongStartMs
            ? new(ProblemCodes.Starting, $"PostgreSQL on {view.Self} has been starting or in crash recovery for more than {LongStartMs / 1000} s; "
                + "see its log for the progress, or run 'patroni-raft failover' to replace it before primary_start_timeout")
            : null;
}
