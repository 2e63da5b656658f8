using System.Diagnostics;

namespace Patroni.Raft.Cli.Sandbox.Clients;

/// <summary>Waits for a condition, up to a limit.</summary>
internal static class Poll
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    /// <exception cref="TimeoutException">The limit has passed.</exception>
    public static Task UntilAsync(string what, TimeSpan limit, Func<Task<bool>> condition, CancellationToken cancellation = default) =>
        ForAsync(what, limit, async () => await condition() ? what : null, cancellation);

    /// <summary>Waits until there is a value, and returns it.</summary>
    /// <exception cref="TimeoutException">The limit has passed.</exception>
    public static async Task<T> ForAsync<T>(string what, TimeSpan limit, Func<Task<T?>> value, CancellationToken cancellation = default)
        where T : class
    {
        var watch = Stopwatch.StartNew();
        while (true)
        {
            if (await value().WaitAsync(cancellation) is { } found) return found;
            if (watch.Elapsed > limit) throw new TimeoutException($"Timed out after {limit.TotalSeconds:F0} s waiting for {what}.");
            await Task.Delay(Interval, cancellation);
        }
    }
}
