namespace Patroni.Raft.Tests.Shared;

/// <summary>A limit that holds only on an idle machine. It is enforced with <c>CHAOS_STRICT=1</c>, as in the scheduled runs.</summary>
internal static class SpeedLimit
{
    public static bool IsEnforced { get; } = !string.IsNullOrEmpty(Environment.GetEnvironmentVariable("CHAOS_STRICT"));

    public static void Check(string what, double milliseconds, double limit)
    {
        if (IsEnforced && milliseconds >= limit) throw new TimeoutException($"{what} took {milliseconds:0} ms, but the limit is {limit:0} ms");
    }
}
