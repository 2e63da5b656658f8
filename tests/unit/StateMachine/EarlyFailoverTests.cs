using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>A failover in which a replica does not answer, shortly after the Raft leader's agent started.</summary>
public sealed class EarlyFailoverTests
{
    private static TestCluster Failed(int quorum, params string[] standbys)
    {
        TestCluster cluster = TestCluster.Led("a", "b", "c", "d").Upgraded();
        cluster.Accept(new PatchConfig("""{"synchronous_mode":"quorum"}""", 0));
        cluster.Accept(cluster.Sync(quorum, standbys));
        cluster.Renew(1000);
        cluster.Expire();
        return cluster;
    }

    private static bool Closes(TestCluster cluster, long nowMs) =>
        RaftLeaderDuties.Decide(new NodeName("b"), cluster.State, ExpiryTimers.Empty.Observe(cluster.State, 0), nowMs, startedMs: -3_000)
            .Any(static duty => duty.Command is CloseElection);

    [Fact]
    public void After_a_reboot_the_election_waits_for_a_member_that_watches_its_heartbeat()
    {
        TestCluster cluster = TestCluster.Led("a", "b", "c").Upgraded();
        cluster.Expire();
        cluster.Accept(cluster.Stand("b", 1000));
        long windowEndMs = cluster.State.Settings.TtlMs - 3_000;
        Assert.False(Closes(cluster, windowEndMs));
        Assert.True(Closes(cluster, windowEndMs + DirectoryOwnership.StandstillMs));
    }

    [Theory]
    [InlineData(DataContinuity.Continuous, 1_000, true)]
    [InlineData(DataContinuity.Restarted, 5_000, false)]
    public void Only_a_synchronous_standby_that_kept_running_is_elected_early(DataContinuity continuity, long nowMs, bool closes)
    {
        TestCluster cluster = Failed(0, "b");
        cluster.Accept(cluster.Stand("b", 1000) with { Continuity = continuity });
        Assert.Equal(closes, Closes(cluster, nowMs));
    }

    [Theory]
    [InlineData(DataContinuity.Continuous, true)]
    [InlineData(DataContinuity.Restarted, false)]
    public void Quorum_needs_the_answers_of_standbys_that_kept_running(DataContinuity other, bool closes)
    {
        TestCluster cluster = Failed(1, "b", "c");
        cluster.Accept(cluster.Stand("b", 1000));
        Assert.False(Closes(cluster, 5_000));
        cluster.Accept(cluster.Stand("c", 900) with { Continuity = other });
        Assert.Equal(closes, Closes(cluster, 5_000));
    }
}
