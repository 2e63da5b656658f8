using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Effects;

/// <summary>What a member does to keep or regain disk space.</summary>
public sealed record SpaceOrder
{
    /// <summary>Whether to allocate the reserve file.</summary>
    public bool FillsReserve { get; init; }
    /// <summary>Whether to delete temporary files and recycled segments, and to use the reserve if needed. PostgreSQL is stopped.</summary>
    public bool MakesRoom { get; init; }
    /// <summary>Whether to read <see cref="Observations.StoredWal"/>, and to delete a restored segment that did not fit.</summary>
    public bool ReadsWal { get; init; }
    /// <summary>A fork before which to search for the last checkpoint; null for no search.</summary>
    public TimelineFork? Fork { get; init; }
    /// <summary>The segments to delete from <c>pg_wal</c>.</summary>
    public WalSet Remove { get; init; }
    /// <summary>Whether to request a checkpoint or a restartpoint.</summary>
    public bool Checkpoints { get; init; }
}
