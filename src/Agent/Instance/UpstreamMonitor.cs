using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Runs <see cref="UpstreamProbe"/> in the background for a standby that has not streamed for a while. A probe occupies the
/// standby's slot for a moment, so it must not compete with the first attempts after a failover.
/// </summary>
internal sealed class UpstreamMonitor(BackgroundJobs jobs)
{
    private const long IntervalMs = 7_000;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(3);
    private readonly BackgroundJob<StreamProblem> job = jobs.Create<StreamProblem>("the probe of the upstream");
    private object? watched;

    /// <summary>The result of the latest probe. Not thread-safe.</summary>
    /// <param name="situation">A value that changes whenever earlier results no longer apply.</param>
    /// <param name="probe">Probes within a time limit; null while no probe should start.</param>
    public StreamProblem Look(object situation, Func<TimeSpan, Task<StreamProblem>>? probe)
    {
        if (!situation.Equals(watched)) job.Reset();
        watched = situation;
        if (probe is not null) job.Start(IntervalMs, _ => probe(Limit), CancellationToken.None);
        return job.Last?.Value ?? StreamProblem.None;
    }

    /// <summary>Forgets the result, because the standby streams again.</summary>
    public void Reset() => watched = null;
}
