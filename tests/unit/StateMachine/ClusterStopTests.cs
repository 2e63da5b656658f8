using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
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

        Report("a", PostgresState.Stopped);
        cluster.Renew(1000, unbounded: true);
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

        cluster.Renew(1000, unbounded: true);
        Assert.IsType<EndAgent>(Assert.Single(NodeDecisions.Decide(Ending(Leader(Stopped))).Effects));

        SetStopped("null");
        Assert.False(RenewalOf(Leader(Stopped)).Unbounded);
        Assert.Equal("leader.restart-in-place", RuleOf(Leader(Stopped)));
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

    private void SetStopped(string value) => cluster.Accept(new PatchConfig($$"""{"cluster_stopped":{{value}}}""", 0));

    private void Report(string name, PostgresState state) =>
        cluster.Accept(new TouchMember(new(name), cluster.State.Members[new(name)].Report with { State = state }));
}
