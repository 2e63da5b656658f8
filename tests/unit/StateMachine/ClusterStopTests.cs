using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The shutdown of a whole cluster, with <c>stop-cluster</c> and by stopping the agents.</summary>
public sealed class ClusterStopTests
{
    private static readonly NodeName A = new("a"), B = new("b");
    private static readonly ServerStopped Stopped = new();
    private static readonly PrimaryServer Primary = new(new(1), new(1000), new(1), new(500), []);
    private static readonly StandbyServer Streaming = new(new(1), new(1000), new(1000), A, true, []);
    private readonly TestCluster cluster = TestCluster.LedWith("""{"ttl":30,"loop_wait":2,"retry_timeout":5}""", "a", "b", "c").Upgraded();

    [Fact]
    public void Standby_stops_only_after_the_leader_has_stopped()
    {
        SetStopped("true");
        Assert.Equal(new RunAction(new StopAction(true)), Assert.Single(NodeDecisions.Decide(Leader(Primary)).Effects));
        Assert.Equal("operator.cluster-stopped", RuleOf(cluster.View(B, Streaming)));

        // The leader's host may be lost before its report follows.
        cluster.Accept(RenewalOf(Leader(Stopped)));
        Assert.Equal(new RunAction(new StopAction(false)), Assert.Single(NodeDecisions.Decide(cluster.View(B, Streaming)).Effects));
        Assert.Empty(NodeDecisions.Decide(cluster.View(B, Stopped)).Effects);
    }

    [Fact]
    public void Stopped_leader_keeps_a_lease_without_expiry_and_starts_again_in_place()
    {
        SetStopped("true");
        Assert.False(RenewalOf(Leader(Primary)).Unbounded);
        Assert.True(RenewalOf(Leader(Stopped)).Unbounded);
        Assert.Empty(NodeDecisions.Decide(Ending(Leader(Stopped))).Effects);

        cluster.Accept(RenewalOf(Leader(Stopped)));
        Assert.IsType<EndAgent>(Assert.Single(NodeDecisions.Decide(Ending(Leader(Stopped))).Effects));

        SetStopped("null");
        Assert.Empty(NodeDecisions.Decide(Leader(Stopped)).Effects);
        cluster.Accept(RenewalOf(Leader(Stopped)));
        Assert.False(cluster.Lease.Unbounded);
        Assert.Equal("leader.restart-in-place", RuleOf(Leader(Stopped)));
    }

    [Fact]
    public void Parked_lease_expires_a_minute_after_the_start_and_never_before()
    {
        Park();
        ExpiryTimers timers = ExpiryTimers.Empty.Observe(cluster.State, 0);
        Assert.Null(DueExpiry(timers, 900_000));

        SetStopped("null");
        timers = timers.Observe(cluster.State, 900_000);
        Assert.Null(DueExpiry(timers, 959_999));
        ExpireLeader expiry = DueExpiry(timers, 960_000)!;

        SetStopped("true");
        cluster.Refuse(OutcomeCode.LeaseUnbounded, expiry);
        SetStopped("null");
        cluster.Accept(expiry);
    }

    [Fact]
    public void Parked_lease_outlasts_a_longer_ttl()
    {
        cluster.Accept(new PatchConfig("""{"ttl":100}""", 0));
        Park();
        SetStopped("null");
        ExpiryTimers timers = ExpiryTimers.Empty.Observe(cluster.State, 0);
        Assert.Equal((false, true), (DueExpiry(timers, 99_999) is not null, DueExpiry(timers, 100_000) is not null));
    }

    /// <summary>That includes a holder that had the lease of a pause, and has not heard of its last renewal.</summary>
    [Fact]
    public void Holder_relies_on_a_parked_lease_only_for_the_ttl()
    {
        SetStopped("true");
        (CommandId id, RenewLeader renewal) = (cluster.NextId(7), RenewalOf(Leader(Stopped)));
        LeaseKeeper keeper = LeaseKeeper.Empty.Restore(new(cluster.Lease.Epoch, 0, Unbounded: true)).Capture(id, 0, renewal);
        Assert.False(keeper.Held!.Permits(30_000));

        cluster.Do(id, renewal);
        HeldLease held = keeper.Observe(A, cluster.State).Held!;
        Assert.Equal((true, false), (held.Permits(0), held.Permits(30_000)));
    }

    [Fact]
    public void Holder_that_is_cut_off_after_the_start_does_not_start_read_only()
    {
        Park();
        SetStopped("null");
        Assert.False(QuorumDecisions.IsUnrenewed(Leader(Stopped).Observed, null));
    }

    [Fact]
    public void Operator_can_expire_a_parked_lease_without_the_wait()
    {
        Park();
        SetStopped("null");
        cluster.Silence("a");
        Assert.NotEqual("resume.holder-unreachable", RuleOf(cluster.View(B, Streaming)));
        cluster.Accept(new ExpireLeader(cluster.Lease.Epoch, cluster.Lease.LastRenewalIndex, Force: true));
    }

    /// <summary>An agent of 0.6.0 starts the primary under the non-expiring lease.</summary>
    [Fact]
    public void Lease_is_not_parked_beside_the_previous_release()
    {
        TestCluster mixed = TestCluster.Led("a", "b", "c");
        mixed.Accept(new PatchConfig("""{"cluster_stopped":true}""", 0));
        RenewLeader renewal = RenewalOf(TestCluster.Holding(mixed.View(A, Stopped)));
        mixed.Refuse(OutcomeCode.FeatureLevel, renewal with { IsParked = true });
        mixed.Accept(renewal);
        mixed.Accept(new PatchConfig("""{"cluster_stopped":null}""", 0));
        mixed.Refuse(OutcomeCode.LeaseUnbounded, new ExpireLeader(mixed.Lease.Epoch, mixed.Lease.LastRenewalIndex, false));
    }

    [Fact]
    public void Leader_that_fails_before_its_stop_is_replaced()
    {
        SetStopped("true");
        cluster.Expire();
        Assert.Equal("election.recover", RuleOf(cluster.View(B, Stopped)));
    }

    [Theory]
    [InlineData("b c", 2_000, true)]
    [InlineData("b c", 9_000, false)]
    [InlineData("b", 2_000, false)]
    [InlineData("", 2_000, false)]
    public void Primary_stops_before_its_lease_ends_only_if_stopped_members_explain_the_lost_quorum(string stopped, long leftMs, bool stops)
    {
        foreach (string name in stopped.Split(' ', StringSplitOptions.RemoveEmptyEntries)) Report(name, PostgresState.Stopping);
        NodeView view = Leader(Primary);
        view = view.WithLease(view.Lease! with { DeadlineMs = view.NowMs + leftMs });

        Assert.Equal(stops, RuleOf(view) == "quorum.stop");
        Assert.Equal(stops ? "quorum.lost" : "leader.restart-in-place", RuleOf(view.WithServer(Stopped)));
    }

    [Fact]
    public void Last_agent_proposes_no_release_unless_a_renewal_shows_a_quorum()
    {
        Report("b", PostgresState.Stopped);
        Report("c", PostgresState.Stopped);
        NodeView view = Ending(Leader(Stopped));

        Assert.Empty(NodeDecisions.Decide(view.WithLeaseAtMs(view.NowMs - 1)).Effects);
        Assert.Equal("shutdown.release", RuleOf(view.WithLeaseAtMs(view.NowMs + 1)));
    }

    private static string RuleOf(NodeView view) => NodeDecisions.Decide(view).Rule.Id;

    private static RenewLeader RenewalOf(NodeView view) => RoutineProposals.Renewal(view, NodeMemory.Empty.Routine)!;

    private static NodeView Ending(NodeView view) => view.WithShutdownRequested(true).WithShutdownAtMs(view.NowMs);

    private NodeView Leader(ServerView server) => TestCluster.Holding(
        cluster.View(A, server, new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, true, new(1000))));

    private void Park()
    {
        SetStopped("true");
        cluster.Accept(RenewalOf(Leader(Stopped)));
    }

    private ExpireLeader? DueExpiry(ExpiryTimers timers, long nowMs) =>
        RaftLeaderDuties.Decide(B, cluster.State, timers, nowMs, 0).Select(static duty => duty.Command)
            .OfType<ExpireLeader>().SingleOrDefault();

    private void SetStopped(string value) => cluster.Accept(new PatchConfig($$"""{"cluster_stopped":{{value}}}""", 0));

    private void Report(string name, PostgresState state) =>
        cluster.Accept(new TouchMember(new(name), cluster.State.Members[new(name)].Report with { State = state }));
}
