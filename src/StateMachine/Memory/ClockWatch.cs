namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// Finds out by a second clock that the first may have stood still. Leases are measured with CLOCK_BOOTTIME, which counts while the machine sleeps, but not
/// while a hypervisor that stops the guest's clocks holds the guest. Afterwards something sets the wall clock (NTP, the hypervisor's tools): it runs ahead of
/// the other by the time that was lost. So does one that was merely wrong, which cannot be told apart: the proof of the lease is doubted, not dropped.
/// </summary>
/// <param name="OffsetMs">The wall clock less CLOCK_BOOTTIME at the last look; null before the first.</param>
public sealed record ClockWatch(long? OffsetMs)
{
    /// <summary>Nothing was looked at.</summary>
    public static ClockWatch None { get; } = new(OffsetMs: null);

    /// <summary>
    /// By how much the wall clock may run ahead between two looks: adjusting is far slower, and a lease that is so much shorter than it seems still ends in
    /// time for renewals.
    /// </summary>
    public static long MarginMs(long ttlMs) => ttlMs / 3;

    /// <summary>Whether the wall clock ran ahead since the last look. One that was set back, or is adjusted slowly, says nothing.</summary>
    public bool HasJumped(long nowMs, long unixMs, long ttlMs) => OffsetMs is { } before && unixMs - nowMs - before > MarginMs(ttlMs);

    /// <summary>Takes note of a look.</summary>
    public ClockWatch Observe(long nowMs, long unixMs) => unixMs - nowMs == OffsetMs ? this : new(unixMs - nowMs);
}
