using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>What a fenced primary does while the Raft group has no quorum, and when the quorum is back.</summary>
public sealed class LostQuorumTests
{
    private const long Now = 100_000;
    private static readonly NodeName A = new("a");
    private static readonly PresentData Crashed = new(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, false, new(900));
    private readonly TestCluster cluster = TestCluster.LedWith("""{"ttl":10,"loop_wait":2,"retry_timeout":3}""", "a", "b", "c").Upgraded();

    private NodeView Unrenewed(long forMs) =>
        cluster.View(A, new ServerStopped(), Crashed).WithNowMs(Now).WithLease(new(cluster.Lease.Epoch, Now - forMs, false)).WithUnrenewedSinceMs(Now - forMs);

    [Fact]
    public void Fenced_primary_is_restarted_read_only_after_retry_timeout()
    {
        Assert.Empty(NodeDecisions.Decide(Unrenewed(2_999)).Effects);
        Assert.Equal(new RunAction(new StartStandbyAction(null)), Assert.Single(NodeDecisions.Decide(Unrenewed(3_000)).Effects));
    }

    [Fact]
    public void In_pause_it_stays_stopped()
    {
        cluster.Accept(new PatchConfig("""{"pause":true}""", 0));
        Assert.Empty(NodeDecisions.Decide(Unrenewed(60_000)).Effects);
    }

    [Fact]
    public void Read_only_start_does_not_hold_up_the_election_when_the_quorum_is_back()
    {
        NodeView renewed = TestCluster.Holding(cluster.View(A, new ServerStarting(Now), Crashed with { IsStandby = true }).WithNowMs(Now));
        Assert.IsType<CancelAction>(Assert.Single(NodeDecisions.Decide(renewed.WithRunningAction(ActionKind.StartStandby)).Effects));
        Assert.Equal(new RunAction(new StopAction(false)), Assert.Single(NodeDecisions.Decide(renewed).Effects));
    }
}
