using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>How long the election of a switchover waits for the candidate.</summary>
public sealed class SwitchoverElectionTests
{
    private static readonly NodeName A = new("a"), B = new("b");

    private static TestCluster Released()
    {
        TestCluster cluster = TestCluster.Led("a", "b", "c");
        cluster.Renew(1000);
        cluster.Accept(new RequestHandover(HandoverKind.Switchover, A, B, null, null));
        cluster.Release(VacancyReason.Switchover, 1000, "b");
        return cluster;
    }

    private static bool Closes(TestCluster cluster, long nowMs) =>
        RaftLeaderDuties.Decide(A, cluster.State, ExpiryTimers.Empty.Observe(cluster.State, 0), nowMs, startedMs: -100_000)
            .Any(static duty => duty.Command is CloseElection);

    [Theory]
    [InlineData(2000UL, true)]
    [InlineData(900UL, false)]
    public void Election_waits_for_the_candidate_and_then_closes_for_a_replica_with_all_WAL(ulong endOfOther, bool closesAgain)
    {
        TestCluster cluster = Released();
        cluster.Accept(cluster.Stand("c", endOfOther));
        Assert.False(Closes(cluster, 9_000));
        Assert.True(Closes(cluster, 10_000));
        cluster.Close();
        Assert.Equal(closesAgain, Closes(cluster, 1_000));
    }

    [Fact]
    public void Election_does_not_wait_for_a_candidate_whose_agent_stopped_reporting()
    {
        TestCluster cluster = Released();
        cluster.Silence("b");
        Assert.True(Closes(cluster, 1_000));
    }
}
