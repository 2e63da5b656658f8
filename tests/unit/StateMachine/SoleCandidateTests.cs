using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The candidate of a switchover skips the steps that the shutdown checkpoint makes unnecessary.</summary>
public sealed class SoleCandidateTests
{
    private const ulong Checkpoint = 2000;
    private readonly TestCluster cluster = TestCluster.LedWith("{}", "a", "b", "c").Upgraded();

    public SoleCandidateTests() => cluster.Release(VacancyReason.Switchover, Checkpoint, "b");

    [Theory]
    [InlineData("b", 2100UL, 2100UL, true, "election.stand")]
    [InlineData("b", 2100UL, 1900UL, true, "election.look-again")]
    [InlineData("b", 1900UL, 1900UL, true, "election.look-again")]
    [InlineData("b", 2100UL, 1900UL, false, "election.stand")]
    [InlineData("b", Checkpoint, 1900UL, false, "election.detach")]
    [InlineData("c", 2100UL, 2100UL, false, "election.detach")]
    public void Only_the_candidate_with_the_checkpoint_stays_connected(string name, ulong received, ulong replayed, bool isOld, string rule) =>
        Assert.Equal(rule, Decide(name, received, replayed, isOld));

    [Fact]
    public void Candidate_that_was_refused_disconnects()
    {
        cluster.Accept(cluster.Stand("b", 1900));
        Assert.Null(cluster.State.Vacancy!.Candidate);
        Assert.Equal("election.detach", Decide("b", 1900, 1900, isOld: false));
    }

    [Theory]
    [InlineData(399, "a", "election.yield", "follow.wait")]
    [InlineData(400, "a", "election.detach", "follow.detach")]
    [InlineData(0, "b", "election.detach", "follow.detach")]
    public void Other_standby_stays_connected_briefly_and_only_to_the_stopped_primary(long afterMs, string upstream, string vacant, string elected)
    {
        ReportStopped(upstream);
        Assert.Equal(vacant, OtherStandby(afterMs, upstream));
        cluster.Accept(cluster.Stand("b", 2100));
        Assert.Equal(elected, OtherStandby(afterMs, upstream));
    }

    [Fact]
    public void Other_standby_disconnects_at_once_when_the_candidate_declines()
    {
        ReportStopped();
        cluster.Accept(cluster.Decline("b"));
        Assert.Equal("election.detach", OtherStandby(0, "a"));
    }

    [Fact]
    public void Other_standby_disconnects_at_once_when_its_upstream_runs() => Assert.Equal("election.detach", OtherStandby(0, "a"));

    [Fact]
    public void Other_standby_disconnects_at_once_in_synchronous_mode()
    {
        ReportStopped();
        cluster.Accept(new PatchConfig("""{"synchronous_mode":true}""", 0));
        Assert.Equal("election.detach", OtherStandby(0, "a"));
    }

    [Fact]
    public void Disconnection_after_the_promotion_is_no_problem()
    {
        var server = new StandbyServer(new(1), new(2100), new(2100), new NodeName("a"), false, []);
        var attached = TestCluster.Marked(cluster.View(new("c"), server));
        cluster.Accept(cluster.Stand("b", 2100));
        cluster.Promote(2, 1, 2100);

        var decision = NodeDecisions.Decide(attached.WithState(cluster.State));

        Assert.Equal(("follow.detach-first", false), (decision.Rule.Id, decision.IsTrouble));
    }

    private void ReportStopped(string name = "a") =>
        cluster.Accept(new TouchMember(new(name), TestCluster.Report(name) with { State = PostgresState.Stopped }));

    private string OtherStandby(long afterMs, string upstream)
    {
        var server = new StandbyServer(new(1), new(2100), new(2100), new NodeName(upstream), false, []);
        return NodeDecisions.Decide(TestCluster.Marked(cluster.View(new("c"), server)).WithVacancyAtMs(5_000).WithNowMs(5_000 + afterMs)).Rule.Id;
    }

    private string Decide(string name, ulong received, ulong replayed, bool isOld)
    {
        var server = new StandbyServer(new(1), new(received), new(replayed), new NodeName("a"), false, []);
        return NodeDecisions.Decide(TestCluster.Marked(cluster.View(new(name), server)).WithSeenBeforeVacancy(isOld)).Rule.Id;
    }
}
