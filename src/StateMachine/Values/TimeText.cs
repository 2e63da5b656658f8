using System.Globalization;

namespace Patroni.Raft.StateMachine.Values;

/// <summary>The format of times in messages, except where Patroni's format is the contract.</summary>
public static class TimeText
{
    /// <summary>Formats a time as <c>2026-12-27 19:50:25 UTC</c>.</summary>
    public static string Utc(DateTimeOffset time) => Utc(time.ToUnixTimeMilliseconds());

    /// <summary>Formats Unix milliseconds as <c>2026-12-27 19:50:25 UTC</c>.</summary>
    public static string Utc(long unixMs) => Format(unixMs, "yyyy-MM-dd HH:mm:ss 'UTC'");

    /// <summary>Formats Unix milliseconds as <c>2026-12-27 19:50:25.120 UTC</c>.</summary>
    public static string UtcWithMilliseconds(long unixMs) => Format(unixMs, "yyyy-MM-dd HH:mm:ss.fff 'UTC'");

    /// <summary>A duration in one whole unit, such as "90 s" or "3 days".</summary>
    public static string Span(long ms) => ((Math.Max(0, ms) + 500) / 1000) switch
    {
        < 120 and var seconds => $"{seconds} s",
        < 7200 and var seconds => $"{seconds / 60} min",
        < 172_800 and var seconds => $"{seconds / 3600} h",
        var seconds => $"{seconds / 86_400} days",
    };

    // Times come from other nodes and from WAL records, so any value can occur.
    private static string Format(long unixMs, string format) =>
        unixMs >= 0 && unixMs <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
            ? DateTimeOffset.FromUnixTimeMilliseconds(unixMs).ToString(format, CultureInfo.InvariantCulture)
            : "an invalid time";
}
