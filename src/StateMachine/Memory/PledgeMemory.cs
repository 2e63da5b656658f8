using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>What a synchronous standby knows about the primary, for fast failover.</summary>
public sealed record PledgeMemory
{
    /// <summary>What came of the last attempts to reach the primary.</summary>
    public PrimaryContact Contact { get; init; } = PrimaryContact.None;
    /// <summary>Under which leadership, and after which sign of life of the primary, it pledged last to have disconnected.</summary>
    public (Epoch Epoch, long LastSignIndex) Pledged { get; init; }
}
