using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.Api;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

public sealed class VoterLinkMonitorTests
{
    [Theory]
    [InlineData(ProblemCodes.RaftLink)]
    [InlineData(ProblemCodes.ApiLink)]
    public void Voter_is_named_after_three_missed_probes_and_until_it_answers(string code)
    {
        long nowMs = 0;
        var jobs = new BackgroundJobs(() => nowMs, NullLogger<BackgroundJobs>.Instance);
        using var ended = new SemaphoreSlim(0);
        jobs.Changed += () => ended.Release();
        ClusterState state = RecordedCluster.Create().State;
        Peer peer = state.Peers[RecordedCluster.Name(2)];
        // A voter that is down misses both probes, and is reported once.
        string[] silent = code == ProblemCodes.RaftLink ? [peer.RaftAddress] : [], closed = [new Uri(peer.ApiUrl).Authority];
        var monitor = new VoterLinkMonitor(jobs, _ => Task.FromResult(silent), (addresses, _) => Task.FromResult(addresses.Intersect(closed)));

        Assert.Null(Round());
        Assert.Null(Round());
        MemberProblem problem = Round()!;
        Assert.Equal(code, problem.Code);
        Assert.Contains("node2", problem.Message);
        silent = closed = [];
        Assert.Null(Round());

        MemberProblem? Round()
        {
            nowMs += 30_000;
            monitor.Look(state, RecordedCluster.Name(1), CancellationToken.None);
            Assert.True(ended.Wait(TimeSpan.FromMinutes(2)));
            return monitor.Look(state, RecordedCluster.Name(1), CancellationToken.None).Items.SingleOrDefault();
        }
    }
}
