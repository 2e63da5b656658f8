using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The effects of an output by kind, each in the core's order.</summary>
internal static class NodeOutputs
{
    extension(NodeOutput output)
    {
        public ImmutableArray<Safeguard> Safeguards => [.. output.Effects.OfType<Safeguard>()];

        public ImmutableArray<Proposal> Proposals => [.. output.Effects.OfType<Proposal>()];

        /// <summary>The effects of the decision, and those that accompany it.</summary>
        public ImmutableArray<Effect> Decided => output.Effects.RemoveAll(static effect => effect is Safeguard or Proposal or Upkeep);

        public NodeName? Reaches => output.Effects.OfType<ReachHost>().SingleOrDefault()?.Node;

        public TakeConfiguration? Configuration => output.Effects.OfType<TakeConfiguration>().SingleOrDefault();

        public bool TriesUpstream => output.Effects.Contains(new RetryUpstream());

        public bool IsVetoed => !output.Effects.OfType<LaunchAction>().Any();
    }
}
