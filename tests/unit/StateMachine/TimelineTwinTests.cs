using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using static Patroni.Raft.UnitTests.StateMachine.TestCluster;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>A second site that followed a promotion which the first one lost, and whose timeline number the next primary there took again.</summary>
public sealed class TimelineTwinTests
{
    private const long Now = 1_000_000;
    private static readonly NodeName A = new("a");
    private readonly TestCluster cluster = Led("a", "b").Upgraded();

    public TimelineTwinTests()
    {
        cluster.Accept(new PatchConfig("""{"standby_cluster":{"host":"far"}}""", 0));
        cluster.Accept(new FollowRemote(cluster.Lease.Epoch, A, cluster.State.Following!.RequestIndex, new(1), new(2000)));
        cluster.Renew(2000);
        cluster.Accept(new ReportStandbyLeader(cluster.Lease.Epoch, A, new(2), [Fork(1, 2100)]));
    }

    private NodeView View(ServerView server, bool isTwin) => cluster.View(
        A, server, new PresentData(Data("a"), SystemIdentifier, new(2), true, true, new(2600)) { NewestWal = new(2) })
        .WithNowMs(Now)
        .WithUnixNowMs(2_000_000_000_000)
        .WithIsManaged(true)
        .WithLease(new(cluster.Lease.Epoch, Now + 5000, false))
        .WithRenewedEpoch(cluster.Lease.Epoch)
        .WithFollowMark(FollowMark.Of(cluster.State.LatestPromotion!, cluster.State))
        .WithRemote(new(SystemIdentifier, new(2), new(9000), [Fork(1, 2100)], true, cluster.Lease.Epoch, Now - 10) { IsTwin = isTwin });

    private static StandbyServer Standby(NodeName? upstream) => new(new(2), new(2600), new(2600), upstream, upstream is not null, [Fork(1, 2100)]);

    /// <summary>PostgreSQL streams without a complaint as soon as the other one has more WAL.</summary>
    [Fact]
    public void Nothing_more_is_taken_from_a_timeline_that_only_has_the_same_number()
    {
        Assert.Equal("standby.steady", NodeDecisions.Decide(View(Standby(RemotePrimary.Name), false)).Rule);
        Decision leaves = NodeDecisions.Decide(View(Standby(RemotePrimary.Name), true));
        Assert.Equal("standby.diverged", leaves.Rule);
        Assert.Null(Assert.IsType<FollowAction>(Assert.IsType<RunAction>(Assert.Single(leaves.Effects)).Action).Upstream);

        NodeView left = View(Standby(null), true);
        Assert.True(NodeDecisions.Decide(left) is { Rule.Id: "standby.diverged", Effects: [], IsTrouble: true });
        // What is over there may be replaced by what fits.
        Assert.True(NodeDecisions.Decide(left.WithNowMs(Now + 6000).WithLease(new(cluster.Lease.Epoch, Now + 9000, false))) is
        { Rule.Id: "standby.diverged", Effects: [LookAtRemote] });
        Assert.Equal(RemotePrimary.Name, Assert.IsType<FollowAction>(
            Assert.IsType<RunAction>(Assert.Single(NodeDecisions.Decide(View(Standby(null), false)).Effects)).Action).Upstream);
    }

    /// <summary>pg_rewind would find nothing to do, or begin at the wrong place.</summary>
    [Fact]
    public void A_stopped_standby_leader_is_neither_rewound_to_it_nor_pointed_to_it()
    {
        NodeView stopped = View(new ServerStopped(), true);
        stopped = stopped.WithRemote(stopped.Observed.Remote.Sight! with { Timeline = new(3), History = [Fork(1, 2100), Fork(2, 2500)] });
        Assert.Null(Assert.IsType<StartStandbyAction>(
            Assert.IsType<RunAction>(Assert.Single(NodeDecisions.Decide(stopped).Effects)).Action).Upstream);
        Assert.IsType<RewindAction>(Assert.IsType<RunAction>(
            Assert.Single(NodeDecisions.Decide(stopped.WithRemote(stopped.Observed.Remote.Sight! with { IsTwin = false })).Effects)).Action);
    }
}
