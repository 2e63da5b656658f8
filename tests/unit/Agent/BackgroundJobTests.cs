using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>The schedule, the results and the errors of a background job, on a clock that only the test advances.</summary>
public sealed class BackgroundJobTests
{
    private readonly BackgroundJobs jobs;
    private readonly BackgroundJob<int> job;
    private long nowMs;

    public BackgroundJobTests()
    {
        jobs = new(() => Volatile.Read(ref nowMs), NullLogger<BackgroundJobs>.Instance) { RestartPause = TimeSpan.Zero };
        job = jobs.Create<int>("the count");
    }

    [Fact]
    public void One_attempt_runs_at_a_time_and_the_pause_counts_from_its_end()
    {
        var hung = new TaskCompletionSource<int>();
        Assert.False(job.Start(100, _ => hung.Task, CancellationToken.None));
        nowMs = 100;
        Assert.True(job.Start(100, _ => hung.Task, CancellationToken.None));
        nowMs = 1_000;
        Assert.False(job.Start(0, _ => hung.Task, CancellationToken.None));

        hung.SetResult(7);
        AwaitEnd();
        nowMs = 1_099;
        Assert.Equal((7, 99L), (job.Last!.Value, job.AgeMs!.Value));
        Assert.False(job.Start(100, _ => hung.Task, CancellationToken.None));
    }

    [Fact]
    public void Repeated_exception_is_a_problem_until_an_attempt_succeeds()
    {
        Run(static () => 1);
        Run(Fail);
        Assert.Null(jobs.Problem);
        Assert.False(job.Start(0, static _ => Task.FromResult(0), CancellationToken.None));

        Run(Fail);
        Assert.Equal(ProblemCodes.JobFailed, jobs.Problem!.Code);
        Assert.Contains("the count fails", jobs.Problem.Message, StringComparison.Ordinal);
        Assert.Contains("injected", job.Error, StringComparison.Ordinal);
        Assert.Equal(1, job.Last!.Value);

        Run(static () => 2);
        Assert.Null(jobs.Problem);
        Assert.Null(job.Error);
    }

    [Fact]
    public void Error_of_a_job_that_is_no_longer_started_ends()
    {
        Run(Fail);
        Run(Fail);
        nowMs += BackgroundJobs.ObsoleteMs + 1;
        Assert.Null(jobs.Problem);
    }

    [Fact]
    public void Reset_discards_the_result_of_a_running_attempt()
    {
        Run(static () => 1);
        var slow = new TaskCompletionSource<int>();
        Assert.True(job.Start(0, _ => slow.Task, CancellationToken.None));
        job.Reset();
        slow.SetResult(2);
        AwaitEnd();
        Assert.Null(job.Last);
    }

    [Fact]
    public void Cancellation_is_no_error()
    {
        using var ending = new CancellationTokenSource();
        var never = new TaskCompletionSource<int>();
        Assert.True(job.Start(0, never.Task.WaitAsync, ending.Token));
        ending.Cancel();
        AwaitEnd();
        Assert.Null(job.Error);
    }

    [Fact]
    public async Task Failed_order_is_reported_and_does_not_block_the_next_one()
    {
        await jobs.Run("the order", static () => { Fail(); });
        Assert.Null(jobs.Problem);
        await jobs.Run("the order", static () => { Fail(); });
        Assert.Contains("injected", jobs.Problem!.Message, StringComparison.Ordinal);
        await jobs.Run("the order", static () => { });
        Assert.Null(jobs.Problem);
    }

    [Fact]
    public async Task Job_without_the_HA_loop_starts_again_after_an_exception()
    {
        using var ending = new CancellationTokenSource();
        List<string?> reported = [];
        await jobs.KeepRunning("the loop", async () =>
        {
            reported.Add(jobs.Problem?.Code);
            if (reported.Count < 3) Fail();
            await ending.CancelAsync();
        }, ending.Token);
        Assert.Equal([null, null, ProblemCodes.JobFailed], reported);
    }

    private static int Fail() => throw new InvalidOperationException("injected");

    private void Run(Func<int> attempt)
    {
        nowMs += BackgroundJobs.RetryMs;
        Assert.True(job.Start(0, _ => Task.FromResult(attempt()), CancellationToken.None));
        AwaitEnd();
    }

    private void AwaitEnd() => Assert.True(SpinWait.SpinUntil(() => !job.IsRunning, TimeSpan.FromMinutes(2)));
}
