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

/// <summary>A standby leader that cannot connect to the remote primary.</summary>
public sealed class RemoteOutageTests
{
    private static readonly NodeName A = new("a"), B = new("b"), C = new("c");
    private static readonly StandbyServer CutOff = new(new(1), new(2000), new(2000), RemotePrimary.Name, false, []);
    private readonly TestCluster cluster = TestCluster.LedWith("""{"ttl":10,"loop_wait":2,"retry_timeout":3}""", "a", "b", "c").Upgraded();
    private RemoteOutage? outage;
    private long nowMs = 100_000, walArrivedAtMs = 101_000;

    public RemoteOutageTests()
    {
        cluster.Accept(new PatchConfig("""{"standby_cluster":{"host":"far"}}""", 0));
        cluster.Accept(new FollowRemote(cluster.Lease.Epoch, A, cluster.State.Following!.RequestIndex, new(1), new(2000)));
        cluster.Renew(2000);
        cluster.Accept(new ReportStandbyLeader(cluster.Lease.Epoch, A, new(1), []));
        CannotReach(A);
    }

    private void CannotReach(params NodeName[] names)
    {
        foreach (NodeName name in names) cluster.Accept(new TouchMember(name, cluster.State.Members[name].Report with { CannotReachRemote = true }));
    }

    private Decision After(int seconds, ServerView server)
    {
        NodeView? view = null;
        for (int i = 0; i <= seconds; i++)
        {
            nowMs += 1000;
            view = TestCluster.Marked(TestCluster.Holding(cluster.View(A, server).WithNowMs(nowMs).WithLeaseAtMs(nowMs))).WithMayBeWritable(false);
            view = view.WithWalArrivedAtMs(walArrivedAtMs);
            outage = RemoteOutage.Observe(outage, view.Observed);
        }
        return NodeDecisions.Decide(view!.WithRemoteOutage(outage));
    }

    [Fact]
    public void Leadership_goes_to_the_member_that_reaches_the_remote_primary()
    {
        CannotReach(B);
        Assert.Equal("standby.cut-off", After(10, CutOff).Rule.Id);
        Assert.Equal(new RunAction(new StopAction(false)), Assert.Single(After(5, CutOff).Effects));
        ReleaseLeader release = Assert.IsType<GiveAway>(Assert.Single(After(0, new ServerStopped()).Effects)).Command;
        Assert.Equal((VacancyReason.Stalled, C), (release.Reason, release.Candidate));
    }

    [Fact]
    public void Up_to_five_seconds_without_wal_before_the_detection_count_towards_the_timeout()
    {
        walArrivedAtMs = 1;
        Assert.Equal("standby.cut-off", After(9, CutOff).Rule.Id);
        Assert.Equal(new RunAction(new StopAction(false)), Assert.Single(After(0, CutOff).Effects));
    }

    [Fact]
    public void Standby_leader_that_answers_no_new_connection_is_fenced_and_releases_its_lease()
    {
        StallTracker tracker = StallTracker.None;
        Decision Turn(ServerView server)
        {
            nowMs += 1000;
            NodeView view = TestCluster.Holding(cluster.View(A, server).WithNowMs(nowMs).WithLeaseAtMs(nowMs));
            tracker = tracker.Observe(view.Observed, new(cluster.Lease.Epoch, PortAnswer.Silent), nowMs, nowMs);
            return NodeDecisions.Decide(TestCluster.Marked(view).WithMayBeWritable(false).WithStall(tracker));
        }
        for (int i = 0; i < 15; i++) Assert.Empty(Turn(new ServerUnresponsive(100_000)).Effects);
        Assert.IsType<Fence>(Assert.Single(Turn(new ServerUnresponsive(100_000)).Effects));
        Assert.IsType<GiveAway>(Assert.Single(Turn(new ServerStopped()).Effects));
    }

    [Fact]
    public void Leadership_stays_when_no_member_reaches_the_remote_primary()
    {
        CannotReach(B, C);
        Assert.IsType<LookAtRemote>(Assert.Single(After(60, CutOff).Effects));
    }

    [Theory]
    [InlineData("""{"primary_stall_timeout":0}""")]
    [InlineData("""{"pause":true}""")]
    public void Operator_can_keep_the_standby_leader(string patch)
    {
        cluster.Accept(new PatchConfig(patch, 0));
        Assert.True(After(60, CutOff) is { Rule.Id: "standby.cut-off", Effects: [LookAtRemote] });
    }

    [Fact]
    public void Other_members_count_as_cut_off_until_the_remote_primary_has_answered_them()
    {
        NodeView member = TestCluster.Marked(cluster.View(B, CutOff with { Upstream = A, IsStreaming = true }).WithNowMs(nowMs));
        Assert.True(RemoteOutage.CannotReachRemote(member.Observed));
        Assert.IsType<LookAtRemote>(Assert.Single(NodeDecisions.Decide(member).Effects));
        var sight = new RemoteSight(TestCluster.SystemIdentifier, new(1), new(2500), [], true, cluster.Lease.Epoch, nowMs);
        Assert.False(RemoteOutage.CannotReachRemote(member.WithRemote(sight).Observed));
    }
}
