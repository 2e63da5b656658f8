namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Paces the advances of logical slots. Each advance reads the WAL again from the start of the oldest open transaction.
/// A pause keeps slow advances to a twentieth of the time. The pause is bounded, because a copy that lags retains WAL.
/// </summary>
/// <param name="NextMs">When the next advance may begin, in CLOCK_BOOTTIME milliseconds.</param>
public readonly record struct AdvancePace(long NextMs)
{
    private const long SlowMs = 100, PausePerWork = 19, LongestPauseMs = 60_000;

    /// <summary>The pace after advances that have just ended.</summary>
    public static AdvancePace After(long workMs, long nowMs) =>
        new(workMs < SlowMs ? nowMs : nowMs + Math.Min(PausePerWork * workMs, LongestPauseMs));
}
