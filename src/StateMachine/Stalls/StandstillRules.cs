using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;

namespace Patroni.Raft.StateMachine.Stalls;

/// <summary>
/// How long a step that clients may be waiting for can make no progress, in milliseconds. Null with
/// <c>primary_stall_timeout: 0</c>, which leaves only the limit on the step's total time.
/// </summary>
public static class StandstillRules
{
    private const long ConsumerMarginMs = 5_000;
    private const int MostDoublings = 10;

    /// <summary>The limit of a hook. It doubles with each kill, so that a hook which waits silently succeeds in the end.</summary>
    public static long? HookLimitMs(DynamicConfiguration settings, int kills) =>
        settings.PrimaryStallTimeoutMs == 0 ? null : StallLimits.TimeoutMs(settings) << Math.Min(kills, MostDoublings);

    /// <summary>
    /// The limit of a shutdown, which may wait idly for logical consumers for half a ttl. An operator's failover can
    /// arrive before a hang is detected, so its shutdown always gets the shortest limit.
    /// </summary>
    public static long? StopLimitMs(DynamicConfiguration settings, bool isFailover)
    {
        long shortestMs = settings.TtlMs / 2 + ConsumerMarginMs;
        if (isFailover) return shortestMs;
        return settings.PrimaryStallTimeoutMs == 0 ? null : Math.Max(StallLimits.TimeoutMs(settings), shortestMs);
    }
}
