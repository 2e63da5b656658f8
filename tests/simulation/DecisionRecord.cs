using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Values;
using Patroni.Raft.UnitTests.StateMachine;

namespace Patroni.Raft.Simulation;

/// <summary>
/// What the cores of one run said, as a few numbers: when which node decided by which rule, and what it proposed and ordered. No sentence is a part of it, so
/// that a change which only moves code or words leaves it as it is.
/// </summary>
internal sealed class DecisionRecord
{
    private ulong hash = 14695981039346656037;
    private int turns, proposals, effects;

    public void Add(long nowMs, NodeName node, NodeOutput output)
    {
        turns++;
        proposals += output.Proposals.Length;
        effects += output.Decided.Length;
        Mix((ulong)nowMs);
        Mix(node.Value);
        Mix(output.Decision!.Rule);
        foreach (Safeguard first in output.Safeguards)
            Mix(first is TellLease tell ? (ulong)(tell.Lease?.DeadlineMs ?? -1) : first is SetArming { IsArmed: true } ? 1u : 0);
        foreach (Proposal proposal in output.Proposals) Mix(proposal.Command.GetType().Name);
        foreach (Effect effect in output.Decided) Mix(effect is RunAction run ? run.Action.GetType().Name : effect.GetType().Name);
    }

    /// <summary>FNV-1a, by words.</summary>
    private void Mix(ulong word) => hash = (hash ^ word) * 1099511628211;

    private void Mix(string name)
    {
        foreach (char unit in name) Mix(unit);
    }

    public override string ToString() => $"{turns} {proposals} {effects} {hash:x16}";
}
