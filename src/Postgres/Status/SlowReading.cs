using System.Diagnostics;

namespace Patroni.Raft.Postgres.Status;

/// <summary>Something that people look at and no decision waits for: it is asked every few seconds, not at every look.</summary>
/// <param name="latest">What stands until it was asked once.</param>
/// <param name="seconds">How long an answer is used.</param>
internal sealed class SlowReading<T>(T latest, int seconds = 5)
{
    private long readAt;

    /// <summary>The last answer, or a new one when that is old.</summary>
    public async Task<T> GetAsync(Func<Task<T>> read)
    {
        if (readAt != 0 && Stopwatch.GetElapsedTime(readAt).TotalSeconds < seconds) return latest;
        readAt = Stopwatch.GetTimestamp();
        return latest = await read();
    }
}
