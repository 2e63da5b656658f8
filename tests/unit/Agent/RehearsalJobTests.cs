using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Rehearsals;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

public sealed class RehearsalJobTests
{
    [Fact]
    public async Task Round_that_hangs_is_not_checked_until_a_round_ends_in_time()
    {
        long nowMs = 0;
        using var ended = new SemaphoreSlim(0);
        var jobs = new BackgroundJobs(() => nowMs, NullLogger<BackgroundJobs>.Instance);
        jobs.Changed += () => ended.Release();
        var job = new RehearsalJob(jobs, "the test", ProblemCodes.Repository, "check the mount", CancellationToken.None);
        var hung = new TaskCompletionSource<IEnumerable<RehearsalFailure?>>();
        job.Start(_ => hung.Task, pauseMs: 0);
        Assert.Empty(job.Results);

        nowMs += RehearsalJob.OverdueMs + 1;
        RehearsalFailure overdue = Assert.Single(job.Results);
        Assert.False(overdue.IsDefinite);
        hung.SetResult([new(ProblemCodes.Repository, "found once")]);
        Assert.True(await ended.WaitAsync(TimeSpan.FromMinutes(2)));
        Assert.Equal(overdue, Assert.Single(job.Results));

        job.Start(static _ => Task.FromResult<IEnumerable<RehearsalFailure?>>([null]), pauseMs: 0);
        Assert.True(await ended.WaitAsync(TimeSpan.FromMinutes(2)));
        Assert.Empty(job.Results);
    }

    [Fact]
    public void Only_units_that_endanger_the_member_are_problems()
    {
        AgentUnit enabled = new("patroni-raft@main.service", StartsAtBoot: true, Restarts: true);
        ServerUnit unused = new("postgresql@15-main.service", IsInUse: false, IsShared: false);
        Assert.Empty(UnitRehearsal.Judge(enabled, [unused]));
        Assert.Equal([ProblemCodes.AgentService, ProblemCodes.OtherUnit],
            UnitRehearsal.Judge(enabled with { StartsAtBoot = false }, [unused with { IsInUse = true }]).Select(static found => found.Code));
        Assert.False(Assert.Single(UnitRehearsal.Judge(null, null)).IsDefinite);
    }
}
