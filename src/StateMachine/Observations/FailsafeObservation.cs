using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The promises that this node gave or collected in failsafe mode.</summary>
public sealed record FailsafeObservation
{
    /// <summary>What this node promised in failsafe mode, or null.</summary>
    public FailsafePromise? Promise { get; init; }
    /// <summary>Rounds of questions to which everybody asked said yes since the last turn.</summary>
    public ImmutableArray<PromisedRound> Promised { get; init; } = [];
    /// <summary>Whether a round of questions is under way.</summary>
    public bool IsAsking { get; init; }
    /// <summary>Positions of slots as a primary without quorum told them in failsafe mode; the log tells none meanwhile.</summary>
    public ImmutableArray<SlotPosition> ToldSlots { get; init; } = [];
}
