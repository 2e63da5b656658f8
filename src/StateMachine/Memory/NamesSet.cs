using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>The names that were to be set (<see cref="SetNames"/>) are, or are not. Told in any case.</summary>
/// <param name="Order">The very order; one that was replaced by another says nothing.</param>
/// <param name="Failure">Why not; null when every process of PostgreSQL has them.</param>
/// <param name="Position">A position of the WAL written after that and flushed; 0/0 of a standby, which writes none.</param>
/// <param name="EndedMs">When, CLOCK_BOOTTIME milliseconds.</param>
public sealed record NamesSet(SetNames Order, string? Failure, Lsn Position, long EndedMs) : NodeInput;
