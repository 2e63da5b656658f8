using System.Collections.Immutable;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.StateMachine.Members;

namespace Patroni.Raft.Agent.Rehearsals;

/// <summary>Runs the rounds of one rehearsal, and notices a round that does not end. Only the HA loop calls it.</summary>
/// <param name="jobs">Creates the job, and has the clock.</param>
/// <param name="name">The subject of the messages.</param>
/// <param name="code">The problem that is not checked while a round hangs.</param>
/// <param name="nextStep">What the operator should do then.</param>
/// <param name="ending">Ends the rounds.</param>
internal sealed class RehearsalJob(BackgroundJobs jobs, string name, string code, string nextStep, CancellationToken ending)
{
    /// <summary>Longer than two slow logins take. With the pause before the round, it is less than a minute.</summary>
    internal const long OverdueMs = 12_000;

    private readonly BackgroundJob<RehearsalTracker> job = jobs.Create<RehearsalTracker>(name);
    private readonly RehearsalFailure overdue = RehearsalFailure.NotChecked(code, $"{name} does not finish in time; {nextStep}");
    private long startedMs;
    private volatile bool wasOverdue;

    /// <summary>The rounds so far.</summary>
    public RehearsalTracker Known => Finished ?? RehearsalTracker.None;

    /// <summary>The same, but null until the first round has ended.</summary>
    public RehearsalTracker? Finished => job.Last?.Value;

    /// <summary>The confirmed results. Only a round that ends in time clears an overdue one, so slow rounds give a steady report.</summary>
    public ImmutableArray<RehearsalFailure> Results =>
        (job.IsRunning && jobs.NowMs - startedMs > OverdueMs) || wasOverdue ? Known.Confirmed.Add(overdue) : Known.Confirmed;

    /// <summary>Starts a round if one is due, and returns whether it did. A null among its results is a check that passed.</summary>
    public bool Start(Func<CancellationToken, Task<IEnumerable<RehearsalFailure?>>> round, long? pauseMs = null)
    {
        long nowMs = jobs.NowMs;
        if (!job.Start(pauseMs ?? job.Last?.Value.PauseMs ?? RehearsalTracker.FirstPauseMs, RunAsync, ending)) return false;
        startedMs = nowMs;
        return true;

        async Task<RehearsalTracker> RunAsync(CancellationToken cancellation)
        {
            ImmutableArray<RehearsalFailure> found = [.. (await round(cancellation)).OfType<RehearsalFailure>()];
            wasOverdue = jobs.NowMs - nowMs > OverdueMs;
            return Known.Observe(found);
        }
    }

    /// <summary>Forgets the results, because they no longer apply.</summary>
    public void Reset()
    {
        wasOverdue = false;
        job.Reset();
    }
}
