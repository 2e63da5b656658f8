using System.Diagnostics;

namespace Patroni.Raft.Tests.Shared;

/// <summary>Waits for conditions. Deadlines are generous: they end a hung test and assert nothing about speed.</summary>
internal static class Wait
{
    public const int Seconds = 120;

    /// <summary>A check often starts a PostgreSQL backend or a command, so a long wait polls less often and leaves the processors to the clusters.</summary>
    private const int ShortestPauseMs = 50, LongestPauseMs = 300;

    /// <summary>Whether waits are measured, and therefore always poll at the shortest interval.</summary>
    public static bool IsPrecise { get; set; }

    public static Task UntilAsync(string what, Func<Task<bool>> condition, int seconds = Seconds) =>
        ForAsync(what, async () => await condition() ? what : null, seconds);

    public static Task UntilAsync(string what, Func<bool> condition, int seconds = Seconds) => UntilAsync(what, () => Task.FromResult(condition()), seconds);

    /// <summary>Waits until there is a value, and returns it. An expensive check can choose its own pause.</summary>
    public static async Task<T> ForAsync<T>(string what, Func<Task<T?>> value, int seconds = Seconds, int? pauseMs = null)
        where T : class
    {
        var watch = Stopwatch.StartNew();
        while (true)
        {
            if (await value() is { } found) return found;
            if (watch.Elapsed > TimeSpan.FromSeconds(seconds)) throw new TimeoutException($"after {seconds} s still waiting for: {what}");
            await Task.Delay(pauseMs ?? (IsPrecise
                ? ShortestPauseMs
                : (int)Math.Clamp(watch.ElapsedMilliseconds / 8, ShortestPauseMs, LongestPauseMs)));
        }
    }
}
