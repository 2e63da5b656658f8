using Microsoft.Extensions.Logging;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Jobs;

/// <summary>Creates the background jobs of an agent, and reports the jobs that keep failing. Thread-safe.</summary>
/// <param name="clock">Returns monotonic milliseconds.</param>
/// <param name="changed">Wakes the HA loop when a job has a new result or a lasting error.</param>
/// <param name="logger">Log.</param>
public sealed partial class BackgroundJobs(Func<long> clock, Action changed, ILogger<BackgroundJobs> logger)
{
    /// <summary>The pause after an attempt that ended in an exception, in milliseconds.</summary>
    public const long RetryMs = 5_000;

    /// <summary>A job that has not failed again for this long is no longer being started, and its error is obsolete.</summary>
    internal const long ObsoleteMs = 60_000;

    private readonly Lock gate = new();
    private readonly Dictionary<object, (string Text, long AtMs)> failures = [];

    /// <summary>The errors of the jobs that have failed at least twice in a row, or null.</summary>
    public MemberProblem? Problem
    {
        get
        {
            lock (gate)
            {
                foreach ((object job, (_, long atMs)) in failures)
                    if (NowMs - atMs > ObsoleteMs) failures.Remove(job);
                if (failures.Count == 0) return null;
                string errors = string.Join("; ", failures.Values.Select(static one => one.Text).Order(StringComparer.Ordinal));
                return new(ProblemCodes.JobFailed, $"{errors}; remove the cause, and the agent tries again by itself");
            }
        }
    }

    internal long NowMs => clock();

    /// <summary>Creates a job.</summary>
    /// <param name="name">The subject of the job's error message, such as "the collation check".</param>
    public BackgroundJob<T> Create<T>(string name) => new(this, name);

    internal void Changed() => changed();

    internal void Failed(object job, string name, string error)
    {
        string text = $"{name} fails: {error}";
        lock (gate)
        {
            if (failures.GetValueOrDefault(job).Text != text) LogFailed(text);
            failures[job] = (text, NowMs);
        }
    }

    internal void Recovered(object job)
    {
        lock (gate) failures.Remove(job);
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Retrying a background job, because {Failure}")]
    private partial void LogFailed(string failure);
}
