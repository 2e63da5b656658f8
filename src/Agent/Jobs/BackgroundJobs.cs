using Microsoft.Extensions.Logging;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Jobs;

/// <summary>Starts all background work of an agent, and reports the jobs that keep failing. Thread-safe.</summary>
/// <param name="clock">Returns monotonic milliseconds.</param>
/// <param name="logger">Log.</param>
public sealed partial class BackgroundJobs(Func<long> clock, ILogger<BackgroundJobs> logger)
{
    /// <summary>The pause after an attempt that ended in an exception, in milliseconds.</summary>
    public const long RetryMs = 5_000;

    /// <summary>A job that has not failed again for this long is no longer being started, and its error is obsolete.</summary>
    internal const long ObsoleteMs = 60_000;

    private readonly Lock gate = new();
    private readonly Dictionary<object, (string Text, long AtMs, bool IsRepeated)> failures = [];

    /// <summary>Raised when a job has a new result or a lasting error. Wakes the HA loop.</summary>
    public event Action? Changed;

    /// <summary>The errors of the jobs that have failed at least twice in a row, or null.</summary>
    public MemberProblem? Problem
    {
        get
        {
            lock (gate)
            {
                foreach ((object job, (_, long atMs, _)) in failures)
                    if (NowMs - atMs > ObsoleteMs) failures.Remove(job);
                if (failures.Count == 0) return null;
                string errors = string.Join("; ", failures.Values.Where(static one => one.IsRepeated)
                    .Select(static one => one.Text).Order(StringComparer.Ordinal));
                return errors.Length == 0 ? null
                    : new(ProblemCodes.JobFailed, $"{errors}; remove the cause, and the agent tries again by itself");
            }
        }
    }

    internal TimeSpan RestartPause { get; init; } = TimeSpan.FromMilliseconds(RetryMs);

    internal long NowMs => clock();

    /// <summary>Creates a job.</summary>
    /// <param name="name">The subject of the job's error message, such as "the collation check".</param>
    public BackgroundJob<T> Create<T>(string name) => new(this, name);

    /// <summary>Moves a call that can block on a hung disk to the thread pool. The caller must observe the result.</summary>
    public static Task<T> OffloadAsync<T>(Func<Task<T>> call) => Task.Run(call);

    /// <inheritdoc cref="OffloadAsync{T}"/>
    public static Task OffloadAsync(Func<Task> call) => Task.Run(call);

    /// <inheritdoc cref="OffloadAsync{T}"/>
    public static Task OffloadAsync(Action call) => Task.Run(call);

    /// <summary>Runs one attempt of a job whose schedule the core decides. The task never fails, so later work can wait for it.</summary>
    /// <param name="name">Identifies the job, and is the subject of its error message.</param>
    /// <param name="attempt">Runs on the thread pool. A cancellation is no error.</param>
    public Task Run(string name, Func<Task> attempt) => Task.Run(async () =>
    {
        try
        {
            await attempt();
            Recovered(name);
        }
        catch (Exception error)
        {
            if (error is not OperationCanceledException && Failed(name, name, ErrorText.Of(error))) Notify();
        }
    });

    /// <inheritdoc cref="Run(string, Func{Task})"/>
    public Task Run(string name, Action attempt) => Run(name, () =>
    {
        attempt();
        return Task.CompletedTask;
    });

    /// <summary>
    /// Runs a job that must work without the HA loop, such as the renewal of certificates. If the job ends before
    /// <paramref name="ending"/> is cancelled, it starts again after <see cref="RetryMs"/>.
    /// </summary>
    public async Task KeepRunning(string name, Func<Task> job, CancellationToken ending)
    {
        while (!ending.IsCancellationRequested)
        {
            await Run(name, job);
            await Task.Delay(RestartPause, ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    internal void Notify() => Changed?.Invoke();

    /// <summary>Returns whether the failure is a problem. A single failure can be a race with a restart or a reload.</summary>
    internal bool Failed(object job, string name, string error)
    {
        string text = $"{name} fails: {error}";
        lock (gate)
        {
            bool isRepeated = failures.TryGetValue(job, out var before);
            if (before.Text != text) LogFailed(text);
            failures[job] = (text, NowMs, isRepeated);
            return isRepeated;
        }
    }

    internal void Recovered(object job)
    {
        lock (gate) failures.Remove(job);
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Retrying a background job, because {Failure}")]
    private partial void LogFailed(string failure);
}
