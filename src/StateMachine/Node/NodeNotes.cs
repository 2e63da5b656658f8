using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Stalls;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>What a node says of itself to operators while something is wrong with it.</summary>
internal static class NodeNotes
{
    /// <summary>The note after a decision; while something is done the one before stands.</summary>
    public static string Of(Decision decision, NodeView view, string before) =>
        StallRules.Note(view) ?? (view.Server as ServerRefusing)?.Reason
            ?? (decision.IsTrouble ? decision.Reason : NodeDecisions.WhatFails(view) ?? (view.IsBusy ? before : ""));
}
