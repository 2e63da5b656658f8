using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>
/// After a restart of its primary a standby streams again at once. PostgreSQL would try after five seconds, for which commits and change feeds would wait.
/// </summary>
public sealed class UpstreamWatchTests
{
    private static readonly NodeName A = new("a"), B = new("b");
    private readonly TestCluster cluster = TestCluster.Led("a", "b");
    private readonly NodeCore core = new(B, 77, NodeMemory.Empty);

    private bool Tries(long nowMs, bool isStreaming = false, ActionKind? running = null)
    {
        NodeView world = TestCluster.Marked(cluster.View(B, new StandbyServer(new(1), new(1000), new(1000), A, isStreaming, [])));
        return core.Step(world.WithNowMs(nowMs).WithRunningAction(running)
            .Seen(TestCluster.PeerOf("b"), ExpiryTimers.Empty.Observe(cluster.State, 1_000), nowMs)).TriesUpstream;
    }

    private void Report(PostgresState state) => cluster.Accept(new TouchMember(A, TestCluster.Report("a") with { State = state }));

    [Fact]
    public void An_upstream_that_runs_again_is_tried_at_once_whatever_was_seen_of_the_stream()
    {
        Assert.False(Tries(10_000, isStreaming: true));
        Report(PostgresState.Crashed);
        Assert.False(Tries(10_100, isStreaming: true));
        Report(PostgresState.Starting);
        // As often as one looks: nobody is there yet.
        for (long now = 10_200; now < 20_000; now += 100) Assert.False(Tries(now));
        Report(PostgresState.Running);
        // What an action has in hand it tells itself.
        Assert.False(Tries(20_000, running: ActionKind.Follow));
        Assert.True(Tries(20_100, isStreaming: true));
        Assert.False(Tries(20_200, isStreaming: true));
    }

    /// <summary>A primary that lost one of its processes starts anew by itself, and its agent may never see it.</summary>
    [Fact]
    public void A_standby_without_a_stream_tries_a_few_times_and_then_at_the_pace_of_PostgreSQL()
    {
        Assert.False(Tries(10_000, isStreaming: true));
        Assert.Equal(UpstreamWatch.MostTries, TriesFrom(12_000));
        Assert.Equal(0, TriesFrom(80_000));
        // Who streams for a moment only may be stopped by a bad record, and would fetch it again and again.
        Tries(140_000, isStreaming: true);
        Assert.Equal(UpstreamWatch.MostTries, TriesFrom(141_000));
        Tries(150_000, isStreaming: true);
        Assert.Equal(0, TriesFrom(151_000));

        int TriesFrom(long fromMs) => Enumerable.Range(0, 80).Count(i => Tries(fromMs + (i * 100)));
    }

    [Fact]
    public void Who_follows_nobody_tries_nothing()
    {
        cluster.Expire();
        Assert.False(core.Step(cluster.View(B, new StandbyServer(new(1), new(1000), new(1000), null, false, []))
            .Seen(TestCluster.PeerOf("b"), ExpiryTimers.Empty.Observe(cluster.State, 1_000), 100_000)).TriesUpstream);
    }
}
