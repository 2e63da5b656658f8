using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;

namespace Patroni.Raft.StateMachine.Lease;

/// <summary>
/// Timing of the kernel's watchdog (Patroni's documentation, "Watchdog support"): it resets the machine when it was not kept alive for its
/// timeout, and that must happen before the lease is over. Whole seconds, as its interface has.
/// </summary>
public static class WatchdogRules
{
    /// <summary>The value of <c>safety_margin</c> that means half of ttl.</summary>
    public const int HalfOfTtl = -1;

    /// <summary>The timeout: ttl less the safety margin, in seconds; not positive when they do not fit.</summary>
    public static int TimeoutSeconds(long ttlMs, int safetyMarginSeconds) =>
        (int)((safetyMarginSeconds == HalfOfTtl ? ttlMs / 2 : ttlMs - (safetyMarginSeconds * 1000L)) / 1000);

    /// <summary>The timeout in use. It is shorter if the margin leaves no time for a renewal, as with Patroni's default timings.</summary>
    public static int TimeoutSeconds(DynamicConfiguration settings, int safetyMarginSeconds) => Math.Min(TimeoutSeconds(settings.TtlMs, safetyMarginSeconds),
        (int)((settings.TtlMs - settings.RenewalIntervalMs - LeaseTimings.DriftMarginMs(settings.TtlMs)) / 1000));

    /// <summary>Why a watchdog cannot be used with these settings, or null when it can.</summary>
    /// <param name="settings">Dynamic settings.</param>
    /// <param name="safetyMarginSeconds"><c>watchdog.safety_margin</c>.</param>
    public static string? WhyUnusable(DynamicConfiguration settings, int safetyMarginSeconds)
    {
        int timeout = TimeoutSeconds(settings, safetyMarginSeconds);
        if (timeout < 1) return $"ttl of {settings.TtlMs} ms minus safety_margin of {safetyMarginSeconds} s leaves no time for a watchdog; raise ttl or lower watchdog.safety_margin";
        if (timeout * 1000L < settings.LoopWaitMs) return $"the watchdog timeout of {timeout} s is shorter than loop_wait of {settings.LoopWaitMs} ms; raise ttl or lower loop_wait";
        return null;
    }

    /// <summary>Why the timeout that a device has taken will not do, or null when it will.</summary>
    /// <param name="settings">Dynamic settings.</param>
    /// <param name="safetyMarginSeconds"><c>watchdog.safety_margin</c>.</param>
    /// <param name="actualSeconds">What the device made of <see cref="TimeoutSeconds(DynamicConfiguration, int)"/>.</param>
    public static string? WhyUnsafe(DynamicConfiguration settings, int safetyMarginSeconds, int actualSeconds)
    {
        int wanted = TimeoutSeconds(settings, safetyMarginSeconds);
        return WhyUnusable(settings, safetyMarginSeconds)
            ?? (actualSeconds > wanted ? $"the watchdog device uses a timeout of {actualSeconds} s, but must reset the host within {wanted} s; raise ttl or use another device"
            : actualSeconds * 1000L < settings.LoopWaitMs ? $"the watchdog timeout of {actualSeconds} s is shorter than loop_wait of {settings.LoopWaitMs} ms; lower loop_wait or use another device"
            : null);
    }

    /// <summary>Whether one has to run: while PostgreSQL may be writable under a lease that ends. In pause nothing resets the machine.</summary>
    public static bool IsNeeded(bool mayBeWritable, HeldLease? lease) => mayBeWritable && lease is not { Unbounded: true };

    /// <summary>Whether a device that could not be used counts as unusable still, and is left alone: for a ttl, in which another node takes over.</summary>
    /// <param name="settings">Dynamic settings.</param>
    /// <param name="agoMs">How long ago that was, in milliseconds.</param>
    public static bool IsStillRefused(DynamicConfiguration settings, long agoMs) => agoMs < settings.TtlMs;

    /// <summary>A new timeout restarts the countdown, so a longer one must wait for a lease that covers it.</summary>
    public static bool MayChangeTimeout(HeldLease lease, int presentSeconds, int newSeconds, long nowMs) =>
        newSeconds < presentSeconds || (newSeconds > presentSeconds && MayKeepAlive(lease, newSeconds, nowMs));

    /// <summary>
    /// Whether it may be kept alive: only while a machine that hangs from now on is reset before the lease is over. A lease that is not renewed thus
    /// stops it, at the latest when the fence has had its time.
    /// </summary>
    public static bool MayKeepAlive(HeldLease lease, int timeoutSeconds, long nowMs) => nowMs + (timeoutSeconds * 1000L) <= lease.DeadlineMs;
}
