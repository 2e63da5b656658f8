using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Reasons;

namespace Patroni.Raft.StateMachine.Effects;

/// <summary>What to do now, and why.</summary>
/// <param name="Rule">By which rule.</param>
/// <param name="Reason">One sentence for the DBA.</param>
/// <param name="Effects">In order; empty when there is nothing to do.</param>
public sealed record Decision(NodeRule Rule, string Reason, ImmutableArray<Effect> Effects)
{
    /// <summary>Whether the node is at rest: what can wait for such a moment is done now.</summary>
    public bool IsSteady => Rule.Kind == RuleKind.Rest;

    /// <summary>Whether operators must know of it as long as it lasts.</summary>
    public bool IsTrouble => Rule.Kind == RuleKind.Trouble;

    /// <summary>A decision to wait.</summary>
    public static Decision Wait(NodeRule rule, string reason) => new(rule, reason, []);

    /// <summary>A decision with effects.</summary>
    public static Decision Do(NodeRule rule, string reason, params ImmutableArray<Effect> effects) => new(rule, reason, effects);
}
