namespace Patroni.Raft.Tests.Shared;

/// <summary>A limit that holds only on an idle machine. It is enforced with <c>CHAOS_STRICT=1</c>, as in the scheduled runs.</summary>
internal static class SpeedLimit
{
    public static bool IsEnforced { get; } = !string.IsNullOrEmpty(Environment.GetEnvironmentVariable("CHAOS_STRICT"));

    /// <summary>The time in which a fence must have signalled every process, even without its priority on a busy machine.</summary>
    public const double BusyFenceMs = 2000;

    /// <summary>Other runs enforce the wider <paramref name="busyLimit"/>.</summary>
    public static void Check(string what, double milliseconds, double limit, double busyLimit)
    {
        if (!IsEnforced) limit = busyLimit;
        if (milliseconds >= limit) throw new TimeoutException($"{what} took {milliseconds:0} ms, but the limit is {limit:0} ms");
    }
}
