namespace Patroni.Raft.StateMachine.Memory;

/// <summary>The proof of the lease, and the clock readings that can put the proof in doubt.</summary>
public sealed record LeaseMemory
{
    /// <summary>The proof of the lease.</summary>
    public LeaseKeeper Keeper { get; init; } = LeaseKeeper.Empty;
    /// <summary>The lease that all who fence were told last.</summary>
    internal HeldLease? Told { get; init; }
    /// <summary>The clocks as they were read last.</summary>
    public ClockWatch Clocks { get; init; } = ClockWatch.None;
    /// <summary>When the last turn began, CLOCK_BOOTTIME milliseconds.</summary>
    public long SeenMs { get; init; }
    /// <summary>Since when this agent has seen that it is the recorded primary and its lease is over, CLOCK_BOOTTIME milliseconds; null otherwise.</summary>
    public long? UnrenewedSinceMs { get; init; }
    /// <inheritdoc cref="ServiceTracker"/>
    public ServiceTracker? Service { get; init; }
}
