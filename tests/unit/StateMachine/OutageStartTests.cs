using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>An outage begins when the primary stops serving, also if its agent goes on renewing the lease.</summary>
public sealed class OutageStartTests
{
    private readonly RunningPrimary primary = new();

    [Fact]
    public void Outage_and_possible_loss_count_from_before_the_stop_of_PostgreSQL()
    {
        primary.IsStarting = true;
        primary.Run(104_000);
        LeadershipStory story = FailOver(VacancyReason.Failover);
        Assert.InRange(story.Phases.WithoutPrimaryMs!.Value, 104_000, 104_500);
        Assert.InRange(story.Loss.UnseenMs, 104_000, 105_500);
    }

    [Fact]
    public void Outage_includes_the_stall_and_the_time_until_it_was_noticed()
    {
        primary.IsHung = true;
        primary.Run(10_000);
        LeadershipStory story = FailOver(VacancyReason.Stalled);
        Assert.InRange(story.Phases.WithoutPrimaryMs!.Value, 13_500, 14_000);
        Assert.Null(story.OutageNote);
    }

    [Fact]
    public void Outage_that_has_ended_is_not_counted()
    {
        primary.IsStarting = true;
        primary.Run(5_000);
        primary.IsStarting = false;
        primary.Run(2_000);
        Assert.InRange(FailOver(VacancyReason.Failover).Phases.WithoutPrimaryMs!.Value, 0, 100);
    }

    [Fact]
    public void Agent_that_has_not_seen_the_primary_serve_leaves_the_time_of_the_last_renewal()
    {
        TestCluster cluster = primary.Cluster;
        long renewedMs = cluster.Lease.RenewedUnixMs;
        for (ulong i = 0; i < 2; i++)
        {
            cluster.ClockMs += 50_000;
            var renewal = new RenewLeader(cluster.Lease.Epoch, cluster.Lease.Holder, 9_000, false, default, []);
            cluster.Do(new(RunningPrimary.Proposer, 1_000 + i), renewal with { ServedUnixMs = 0 });
        }
        Assert.Equal(renewedMs, FailOver(VacancyReason.Failover).Steps[0].UnixMs);
    }

    private LeadershipStory FailOver(VacancyReason reason)
    {
        TestCluster cluster = primary.Cluster;
        var release = new ReleaseLeader(cluster.Lease.Epoch, cluster.Lease.Holder, reason, "test", default, null);
        cluster.Do(new(RunningPrimary.Proposer, 100_000), release);
        cluster.Accept(cluster.Stand("b", 1000));
        if (cluster.State.Vacancy is not null) cluster.Close();
        cluster.Promote(2, 1, 1000);
        return LeadershipStories.Tell(cluster.State.Events)[0];
    }
}
