using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Runs <see cref="UpstreamProbe"/> in the background for a standby that has not streamed for a while. A probe occupies the
/// standby's slot for a moment, so it must not compete with the first attempts after a failover.
/// </summary>
internal sealed class UpstreamMonitor
{
    private const long IntervalMs = 7_000;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(3);
    private object? watched;
    private long dueMs;
    private Task<StreamProblem>? running;
    private StreamProblem found = StreamProblem.None;

    /// <summary>The result of the latest probe. Not thread-safe.</summary>
    /// <param name="situation">A value that changes whenever earlier results no longer apply.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    /// <param name="probe">Probes within a time limit; null while no probe should start.</param>
    public StreamProblem Look(object situation, long nowMs, Func<TimeSpan, Task<StreamProblem>>? probe)
    {
        if (!situation.Equals(watched)) (watched, dueMs, running, found) = (situation, nowMs + IntervalMs, null, StreamProblem.None);
        if (running is { IsCompleted: true } done) (found, running) = (done.IsCompletedSuccessfully ? done.Result : StreamProblem.None, null);
        if (running is null && nowMs >= dueMs && probe is not null) (running, dueMs) = (Task.Run(() => probe(Limit)), nowMs + IntervalMs);
        return found;
    }

    /// <summary>Forgets the result, because the standby streams again.</summary>
    public void Reset() => watched = null;
}
