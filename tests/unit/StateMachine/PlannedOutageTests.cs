using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>How <c>explain</c> and the metrics count a planned change.</summary>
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

    [Theory]
    [InlineData(VacancyReason.Switchover, 0)]
    [InlineData(VacancyReason.Shutdown, 0)]
    [InlineData(VacancyReason.StartFailed, 1)]
    [InlineData(VacancyReason.LeaseExpired, 1)]
    public void Only_an_unplanned_change_of_the_last_hour_is_a_failover(VacancyReason reason, int failovers)
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        if (reason == VacancyReason.LeaseExpired) cluster.Expire();
        else cluster.Release(reason, 900);

        Assert.Equal(failovers, Failovers.InLastHour(cluster.State, cluster.NowMs));
        Assert.Equal(0, Failovers.InLastHour(cluster.State, cluster.NowMs + 3_600_000));
    }
}
