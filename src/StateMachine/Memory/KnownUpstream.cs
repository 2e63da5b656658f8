using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>Where a standby was pointed to.</summary>
/// <param name="Name">The member; null for nowhere.</param>
/// <param name="IsBeingSet">Whether the action that does it has not ended.</param>
public sealed record KnownUpstream(NodeName? Name, bool IsBeingSet)
{
    /// <summary>Whether PostgreSQL got this upstream from a start, and not from a reload.</summary>
    public bool IsFromStart { get; init; }

    /// <summary>Since when PostgreSQL has been seen with another upstream, CLOCK_BOOTTIME milliseconds; null while they agree.</summary>
    public long? DiffersSinceMs { get; init; }
}
