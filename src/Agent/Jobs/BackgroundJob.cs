namespace Patroni.Raft.Agent.Jobs;

/// <summary>The result of an attempt.</summary>
/// <param name="Value">What the attempt returned.</param>
/// <param name="EndedMs">When the attempt ended, on the clock of <see cref="BackgroundJobs"/>.</param>
public sealed record JobResult<T>(T Value, long EndedMs);

/// <summary>
/// Periodic work beside the HA loop. The owner calls <see cref="Start"/> in every turn in which the work is wanted, and never
/// waits. Only one attempt runs at a time, so a hung disk or server occupies one thread at most. Thread-safe.
/// </summary>
public sealed class BackgroundJob<T>
{
    private readonly BackgroundJobs jobs;
    private readonly string name;
    private readonly Lock gate = new();
    private volatile JobResult<T>? last;
    private volatile string? error;
    private volatile bool isRunning;
    private long idleSinceMs;
    private int series;

    internal BackgroundJob(BackgroundJobs jobs, string name) => (this.jobs, this.name, idleSinceMs) = (jobs, name, jobs.NowMs);

    /// <summary>The result of the last attempt that had one; null before the first, and after <see cref="Reset"/>.</summary>
    public JobResult<T>? Last => last;

    /// <summary>The age of <see cref="Last"/> in milliseconds.</summary>
    public long? AgeMs => jobs.NowMs - last?.EndedMs;

    /// <summary>The exception that ended the last attempt, in words; null if that attempt had a result.</summary>
    public string? Error => error;

    /// <summary>Whether an attempt is in progress.</summary>
    public bool IsRunning => isRunning;

    /// <summary>Starts an attempt if one is due. Returns whether it did.</summary>
    /// <param name="pauseMs">
    /// The time that must have passed since the last attempt ended, or since the job was created or reset. After an exception,
    /// <see cref="BackgroundJobs.RetryMs"/> applies instead.
    /// </param>
    /// <param name="attempt">Runs on the thread pool. An expected failure belongs into its result.</param>
    /// <param name="cancellation">Ends the attempt, which then has neither a result nor an error.</param>
    public bool Start(long pauseMs, Func<CancellationToken, Task<T>> attempt, CancellationToken cancellation)
    {
        lock (gate)
        {
            if (isRunning || cancellation.IsCancellationRequested) return false;
            if (jobs.NowMs - idleSinceMs < (error is null ? pauseMs : BackgroundJobs.RetryMs)) return false;
            isRunning = true;
            int begun = series;
            _ = Task.Run(() => RunAsync(begun, attempt, cancellation), CancellationToken.None);
            return true;
        }
    }

    /// <summary>Forgets the result and the error, because they no longer apply. So does the outcome of a running attempt.</summary>
    public void Reset()
    {
        lock (gate)
        {
            series++;
            (last, error, idleSinceMs) = (null, null, jobs.NowMs);
            jobs.Recovered(this);
        }
    }

    private async Task RunAsync(int begun, Func<CancellationToken, Task<T>> attempt, CancellationToken cancellation)
    {
        JobResult<T>? result = null;
        Exception? failure = null;
        try
        {
            result = new(await attempt(cancellation), jobs.NowMs);
        }
        catch (Exception thrown)
        {
            failure = thrown;
        }
        bool hasNews;
        lock (gate)
        {
            hasNews = begun == series && !cancellation.IsCancellationRequested && Record(result, failure);
            isRunning = false;
        }
        if (hasNews) jobs.Notify();
    }

    /// <summary>Returns whether the owner has something new to see.</summary>
    private bool Record(JobResult<T>? result, Exception? failure)
    {
        bool hadFailed = error is not null;
        idleSinceMs = jobs.NowMs;
        if (result is null)
        {
            error = ErrorText.Of(failure!);
            return jobs.Failed(this, name, error);
        }
        bool differs = last is not { } before || !EqualityComparer<T>.Default.Equals(before.Value, result.Value);
        (last, error) = (result, null);
        if (hadFailed) jobs.Recovered(this);
        return differs || hadFailed;
    }
}
