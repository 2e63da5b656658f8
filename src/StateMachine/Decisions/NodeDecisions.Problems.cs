using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Decisions;

/// <content>The problem code of what keeps failing on this node.</content>
public static partial class NodeDecisions
{
    /// <summary>The result of <see cref="WhatFails"/> with its code; null when nothing fails.</summary>
    public static MemberProblem? Failure(NodeView view) => WhatFails(view) is { } message ? new(FailureCode(view), message) : null;

    /// <summary>
    /// The cases are in the order of <see cref="WhatFails"/>. A failed action has the code of the rule that waits between its attempts, so that the code
    /// stays the same during an attempt.
    /// </summary>
    private static string FailureCode(NodeView view)
    {
        if (!view.AreMarksKnown) return ProblemCodes.Marks;
        if (view is { Data: UnusableData, Server: ServerStopped, Disks.IsTroubled: false }) return NodeRule.DataUnusable.Id;
        if (view.State.SystemIdentifier == 0 && AttemptsOf(view, ActionKind.Initialize) is not null) return NodeRule.InitFailed.Id;
        if (view.Data is not PresentData && AttemptsOf(view, ActionKind.Clone) is not null) return NodeRule.FollowCloneFailed.Id;
        bool runs = view.Server is PrimaryServer or StandbyServer;
        if (!runs && AttemptsOf(view, ActionKind.Rewind) is not null) return NodeRule.RejoinRewindFailed.Id;
        if (!runs && AttemptsOf(view, ActionKind.StartStandby) is not null) return NodeRule.FollowStartFailed.Id;
        if (view.MissingWal is not null) return ProblemCodes.Reverted;
        if (WhyStoppedInPause(view) is not null) return NodeRule.PauseNoStart.Id;
        if (IsCutOffFromRemote(view)) return ProblemCodes.RemoteSilent;
        return view.Server is StandbyServer && CircleOf(view) is not null ? ProblemCodes.ReplicationCycle : ProblemCodes.Unclassified;
    }
}
