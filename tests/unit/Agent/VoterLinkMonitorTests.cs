using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.Api;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

public sealed class VoterLinkMonitorTests
{
    [Fact]
    public void Voter_is_named_after_three_missed_probes_and_until_it_answers()
    {
        long nowMs = 0;
        var jobs = new BackgroundJobs(() => nowMs, NullLogger<BackgroundJobs>.Instance);
        using var ended = new SemaphoreSlim(0);
        jobs.Changed += () => ended.Release();
        string[] silent = ["127.0.0.1:7402"];
        var monitor = new VoterLinkMonitor(jobs, _ => Task.FromResult(silent));
        ClusterState state = RecordedCluster.Create().State;

        Assert.Null(Round());
        Assert.Null(Round());
        Assert.Contains("node2", Round()!.Message);
        silent = [];
        Assert.Null(Round());

        MemberProblem? Round()
        {
            nowMs += 30_000;
            monitor.Look(state, RecordedCluster.Name(1), CancellationToken.None);
            Assert.True(ended.Wait(TimeSpan.FromMinutes(2)));
            return monitor.Look(state, RecordedCluster.Name(1), CancellationToken.None);
        }
    }
}
