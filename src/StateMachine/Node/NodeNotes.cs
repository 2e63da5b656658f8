using Patroni.Raft.StateMachine.Decisions;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>What a node says of itself to operators while something is wrong with it.</summary>
internal static class NodeNotes
{
    /// <summary>The note after a decision; while something is done the one before stands.</summary>
    public static string Of(Decision decision, NodeView view, string before) =>
        (view.Server as ServerRefusing)?.Reason ?? (decision.IsTrouble ? decision.Reason : NodeDecisions.WhatFails(view) ?? (view.IsBusy ? before : ""));
}
