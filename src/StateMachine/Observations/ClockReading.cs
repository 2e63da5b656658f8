namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The two clocks at one moment.</summary>
/// <param name="BootMs">CLOCK_BOOTTIME, milliseconds.</param>
/// <param name="UnixMs">Wall clock, Unix milliseconds.</param>
public readonly record struct ClockReading(long BootMs, long UnixMs);
