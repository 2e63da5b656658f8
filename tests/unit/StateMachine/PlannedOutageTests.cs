using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The time without a primary that <c>explain</c> gives for a planned change.</summary>
public sealed class PlannedOutageTests
{
    private static readonly NodeName A = new("a");

    [Fact]
    public void Time_without_a_primary_includes_the_shutdown_but_not_an_earlier_restart()
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        void Report(PostgresState state, long forMs)
        {
            cluster.Accept(new TouchMember(A, cluster.State.Members[A].Report with { State = state }));
            cluster.ClockMs += forMs;
        }
        Report(PostgresState.Stopping, 1_000);
        Report(PostgresState.Running, 60_000);
        Report(PostgresState.Stopping, 4_000);
        Report(PostgresState.Stopped, 0);
        cluster.Release(VacancyReason.Shutdown, 900);
        cluster.Accept(cluster.Stand("b", 1000));
        if (cluster.State.Vacancy is not null) cluster.Close();
        cluster.Promote(2, 1, 1000);

        Assert.InRange(LeadershipStories.Tell(cluster.State.Events)[0].Phases.WithoutPrimaryMs!.Value, 4_000, 4_100);
    }
}
