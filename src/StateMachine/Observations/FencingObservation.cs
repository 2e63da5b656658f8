using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The guard and the watchdog.</summary>
public sealed record FencingObservation
{
    /// <summary>
    /// Whether anything of the instance may commit: launched as primary, promoted, or simply not known to be a standby. Declared intent,
    /// not observation: it is true from before the launch until an empty scan.
    /// </summary>
    public required bool IsArmed { get; init; }
    /// <summary>Since when PostgreSQL has no guard, CLOCK_BOOTTIME milliseconds; null while it has one.</summary>
    public long? GuardMissingSinceMs { get; init; }
    /// <summary>Why it has none.</summary>
    public string GuardProblem { get; init; } = "";
    /// <summary>The fence that the guard reports and that nobody has seen in the history yet, or null.</summary>
    public FenceFacts? Fenced { get; init; }
    /// <summary>Why a watchdog that is required cannot be used; null when it can, or none is required.</summary>
    public string? WatchdogProblem { get; init; }
}
