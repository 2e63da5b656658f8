using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Decisions about a standby whose recovery does not continue by itself.</summary>
public sealed class RecoveryDecisionTests
{
    private const long NowMs = 1_000_000;
    private static readonly NodeName A = new("a"), B = new("b");
    private static readonly ServerStarting Idle = new(NowMs) { Recovery = new() { IsIdle = true, End = new(new(1), new(1000), []) } };

    [Fact]
    public void Standby_without_sql_stands_with_its_wal_files_only_after_it_is_detached()
    {
        NodeView view = View(TestCluster.Vacated("a", "b"), B, Idle);
        Assert.Equal(new RestartAction(null, null), ActionOf(view));
        var stand = Assert.IsType<StandForElection>(CommandOf(view.WithIsDetached(true)));
        Assert.Equal(Idle.Recovery.End!.Lsn, stand.EndOfWal);
    }

    [Fact]
    public void Member_that_is_still_recovering_after_a_ttl_declines()
    {
        TestCluster cluster = TestCluster.Vacated("a", "b");
        NodeView view = View(cluster, B, new ServerStarting(NowMs));
        Assert.Empty(NodeDecisions.Decide(view).Effects);
        Assert.IsType<DeclineElection>(CommandOf(view.WithNowMs(NowMs + cluster.State.Settings.TtlMs + 1)));
    }

    [Fact]
    public void Standby_leader_without_sql_is_restarted_to_follow_the_remote_primary()
    {
        NodeView view = TestCluster.Holding(View(StandbyCluster(), A, Idle)).WithMayBeWritable(false);
        Assert.Empty(NodeDecisions.Decide(view).Effects);
        Assert.IsType<StopAction>(ActionOf(view.WithIsDetached(true)));
    }

    [Fact]
    public void Member_of_a_standby_cluster_without_sql_is_restarted_to_follow_a_new_standby_leader()
    {
        NodeView view = View(StandbyCluster(), B, Idle);
        Assert.Empty(NodeDecisions.Decide(view).Effects);
        Assert.IsType<StopAction>(ActionOf(view.WithFollowMark(null)));
    }

    [Fact]
    public void Members_of_a_standby_cluster_do_not_stay_fixed_to_one_timeline()
    {
        TestCluster cluster = StandbyCluster();
        StandbyServer server = new(new(1), new(2000), new(2000), A, true, []) { Recovery = new() { FixedTimeline = new(1) } };
        Assert.IsType<StopAction>(ActionOf(View(cluster, B, server)));
        NodeView leader = View(cluster, A, server with { Upstream = RemotePrimary.Name });
        Assert.IsType<StopAction>(ActionOf(TestCluster.Holding(leader).WithMayBeWritable(false)));
    }

    private static TestCluster StandbyCluster()
    {
        TestCluster cluster = TestCluster.Led("a", "b").Upgraded();
        cluster.Accept(new PatchConfig("""{"standby_cluster":{"host":"far"}}""", 0));
        cluster.Accept(new FollowRemote(cluster.Lease.Epoch, A, cluster.State.Following!.RequestIndex, new(1), new(2000)));
        cluster.Renew(2000);
        cluster.Accept(new ReportStandbyLeader(cluster.Lease.Epoch, A, new(1), []));
        return cluster;
    }

    private static NodeView View(TestCluster cluster, NodeName self, ServerView server) =>
        TestCluster.Marked(cluster.View(self, server)).WithNowMs(NowMs).WithVacancyAtMs(NowMs).WithIsManaged(true);

    private static NodeAction ActionOf(NodeView view) => Assert.IsType<RunAction>(Assert.Single(NodeDecisions.Decide(view).Effects)).Action;

    private static Command CommandOf(NodeView view) => Assert.IsType<Propose>(Assert.Single(NodeDecisions.Decide(view).Effects)).Command;
}
