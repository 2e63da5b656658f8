using Patroni.Raft.Api.Handover;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary><c>explain</c> says that nothing is lost only where the log proves it: people delete the former primary's data on that word.</summary>
public sealed class StoryLossTests
{
    private static readonly Incarnation Restored = new(9);

    /// <summary>a led b and c with this set, had written to 1000, and its lease has expired.</summary>
    private static TestCluster Lost(int quorum = 0, params string[] standbys)
    {
        TestCluster cluster = TestCluster.LedWith(standbys.Length == 0 ? "{}" : """{"synchronous_mode":"quorum"}""", "a", "b", "c").Upgraded();
        if (standbys.Length > 0) cluster.Accept(cluster.Sync(quorum, standbys));
        cluster.Expire();
        return cluster;
    }

    private static void Force(TestCluster cluster, string name, ulong end, Incarnation? data = null)
    {
        cluster.Accept(new RequestHandover(HandoverKind.Failover, null, new(name), null, null) { AcceptsDataLoss = true });
        cluster.Accept(cluster.Stand(name, end, incarnation: data));
        Assert.Equal(new NodeName(name), cluster.State.Leader);
    }

    private static LossVerdict Loss(TestCluster cluster) => LeadershipStories.Tell(cluster.State.Events)[0].Loss;

    [Fact]
    public void Stands_that_overtake_each_other_on_their_way_to_the_log_make_no_phase_negative()
    {
        TestCluster cluster = Lost();
        cluster.ClockMs += 100;
        cluster.Accept(cluster.Stand("c", 900));
        cluster.ClockMs -= 40;
        cluster.Accept(cluster.Stand("b", 1000));
        StoryPhases phases = LeadershipStories.Tell(cluster.State.Events)[0].Phases;
        Assert.Equal((62, 0), (phases.VacancyToFirstStandMs, phases.FirstStandToElectedMs));
    }

    [Fact]
    public void In_quorum_mode_it_names_who_had_to_answer_and_who_did()
    {
        TestCluster cluster = Lost(1, "b", "c");
        cluster.Accept(cluster.Stand("c", 900));
        cluster.Accept(cluster.Stand("b", 1000));
        Assert.Equal(LossKind.NotApplicable, Loss(cluster).Kind);
        cluster.Promote(2, 1, 1000);
        Assert.Equal(LossKind.NothingAcknowledged, Loss(cluster).Kind);
        Assert.True(Loss(cluster).CancelledCommitsAtRisk);
        Assert.Contains("1 of a, c to confirm having no newer WAL. Confirmed by: c (WAL up to 0/384).", Loss(cluster).Sentence);
    }

    [Fact]
    public void Who_waits_for_answers_in_vain_is_told_the_way_on_and_its_use_is_on_record()
    {
        TestCluster cluster = Lost(1, "b", "c");
        cluster.Accept(cluster.Stand("b", 1000));
        Assert.Contains(Situations.Of(cluster.State, cluster.State.Events, [], cluster.NowMs).Reasons,
            static reason => reason.StartsWith("synchronous mode: only a, b, c can be elected. A standby needs 1 of", StringComparison.Ordinal));
        Assert.Contains("--accept-data-loss", new HandoverResult(1, null, new("b"), "failover").Unknown(20, null, cluster.State).Text);
        cluster.Accept(new RequestHandover(HandoverKind.Failover, null, new("b"), null, null) { AcceptsDataLoss = true });
        Assert.Contains(LeadershipStories.Tell(cluster.State.Events)[0].Steps, static step => step.Sentence.Contains("accepting the loss"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Without_the_answers_commits_may_be_lost_and_a_restored_primary_gives_none(bool restoredAnswers)
    {
        TestCluster cluster = Lost(1, "b", "c");
        if (restoredAnswers)
        {
            cluster.Touch("a", Restored);
            cluster.Accept(cluster.Stand("a", 500, incarnation: Restored));
        }
        Force(cluster, "b", 1000);
        Assert.Equal(LossKind.Possible, Loss(cluster).Kind);
        Assert.EndsWith("to confirm having no newer WAL. Confirmed by: no member.", Loss(cluster).Sentence);
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public void Whose_data_were_replaced_is_neither_the_former_primary_nor_its_synchronous_standby(string name)
    {
        TestCluster cluster = Lost(0, "b");
        cluster.Touch(name, Restored);
        Force(cluster, name, 900, Restored);
        Assert.True(Loss(cluster) is { Kind: LossKind.Known, MissingBytes: 100 }, Loss(cluster).ToString());
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public void A_group_that_was_formed_anew_does_not_know_who_led_last(string name)
    {
        TestCluster cluster = Lost(0, "b");
        cluster.Accept(new RaiseGeneration(2, "forced"));
        Force(cluster, name, 1000);
        Assert.Equal(LossKind.Possible, Loss(cluster).Kind);
        Assert.Contains("The Raft group was re-created", Loss(cluster).Sentence);
    }

    [Theory]
    [InlineData(true, LossKind.Possible)]
    [InlineData(false, LossKind.Nothing)]
    public void A_winner_that_vanished_may_have_been_a_primary_and_one_that_gave_up_was_none(bool vanishes, LossKind kind)
    {
        TestCluster cluster = Lost();
        Force(cluster, "b", 1000);
        cluster.Renew(0);
        if (vanishes) cluster.Expire();
        else cluster.Release(VacancyReason.PromotionFailed);
        Force(cluster, "a", 1000);
        Assert.Equal(kind, Loss(cluster).Kind);
    }

    [Theory]
    [InlineData(true, LossKind.Possible)]
    [InlineData(false, LossKind.NothingAcknowledged)]
    public void After_such_a_winner_the_set_counts_that_it_left(bool wasAlone, LossKind kind)
    {
        TestCluster cluster = Lost(0, "b", "c");
        Force(cluster, "b", 1000);
        cluster.Renew(0);
        if (wasAlone) cluster.Accept(cluster.Sync(0));
        cluster.Expire();
        Force(cluster, "c", 1000);
        cluster.Promote(2, 1, 1000);
        Assert.Equal(kind, Loss(cluster).Kind);
    }
}
