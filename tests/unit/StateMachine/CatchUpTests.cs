using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The synchronous standby b wins an election in which the asynchronous standby c has more WAL.</summary>
public sealed class CatchUpTests
{
    private static readonly NodeName B = new("b"), C = new("c");
    private static readonly StandbyServer Behind = new(new(1), new(1000), new(1000), null, false, []);

    internal static void Elect(TestCluster cluster, Func<StandForElection, StandForElection> change)
    {
        cluster.Accept(new SetSyncState(cluster.Lease.Epoch, cluster.State.Sync.Version, new("a"), [new(B, TestCluster.Data("b"))], 0));
        cluster.Expire();
        cluster.Accept(change(cluster.Stand("c", 2000)));
        cluster.Accept(cluster.Stand("b", 1000));
        cluster.Renew(1000);
    }

    private static NodeView Winner(Func<StandForElection, StandForElection> change, string strict = "true")
    {
        TestCluster cluster = TestCluster.LedWith("""{"ttl":10,"loop_wait":2,"retry_timeout":3}""", "a", "b", "c").Upgraded();
        cluster.Accept(new PatchConfig($$"""{"synchronous_mode":true,"synchronous_mode_strict":{{strict}}}""", 0));
        Elect(cluster, change);
        return TestCluster.Holding(TestCluster.Marked(cluster.View(B, Behind)));
    }

    [Fact]
    public void Winner_follows_the_source_until_it_has_the_wal_and_then_disconnects()
    {
        NodeView view = Winner(static stand => stand);
        Assert.Equal(new RunAction(new FollowAction(C)), Assert.Single(NodeDecisions.Decide(view).Effects));

        view = view.WithLastAction(new(ActionKind.Follow, true, "", view.NowMs, ActionContexts.ContextOf(view.State)));
        StandbyServer following = Behind with { Upstream = C }, caughtUp = following with { EndOfWal = new(2000) };
        Assert.Empty(NodeDecisions.Decide(view.WithServer(following)).Effects);
        Assert.Equal(new RunAction(new FollowAction(null)), Assert.Single(NodeDecisions.Decide(view.WithServer(caughtUp)).Effects));
        Assert.Equal("leader.sync-names", NodeDecisions.Decide(view).Rule.Id);
    }

    [Fact]
    public void Winner_that_crashed_during_the_catch_up_and_opens_no_sql_is_detached_before_its_promotion()
    {
        NodeView view = Winner(static stand => stand);
        view = view.WithServer(new ServerStarting(view.NowMs) { Recovery = new() { IsIdle = true, End = new(new(1), new(1500), []) } });
        Assert.Equal(new RunAction(new RestartAction(null, null)), Assert.Single(NodeDecisions.Decide(view).Effects));

        Effect next = Assert.Single(NodeDecisions.Decide(view.WithIsDetached(true)).Effects);
        Assert.IsType<PromoteAction>(Assert.IsType<RunAction>(next).Action);

        // Without a catch-up the winner has no upstream, and a restart would only delay the promotion.
        NodeView plain = Winner(static stand => stand, strict: "false").WithServer(view.Server);
        Assert.DoesNotContain(new RunAction(new RestartAction(null, null)), NodeDecisions.Decide(plain.WithIsDetached(true)).Effects);
    }

    [Fact]
    public void Winner_that_ended_its_apply_delay_still_replays_its_backlog_first()
    {
        NodeView view = Winner(static stand => stand with { EndOfWal = new(2UL << 32) });
        view = view
            .WithServer(Behind with { EndOfWal = new(1UL << 32) })
            .WithLastAction(new(ActionKind.Follow, true, "", view.NowMs, ActionContexts.ContextOf(view.State)));
        Assert.Equal("leader.apply-first", NodeDecisions.Decide(view).Rule.Id);
    }

    [Fact]
    public void Winner_fetches_nothing_that_is_unneeded_or_of_doubtful_origin() => Assert.All(
    [
        Winner(static stand => stand, strict: "false"),
        Winner(static stand => stand with { EndOfWal = new(1000) }),
        Winner(static stand => stand with { Continuity = DataContinuity.Restarted }),
        Winner(static stand => stand with { Continuity = DataContinuity.Reverted }),
        Winner(static stand => stand with { Timeline = new(2), History = [new(new(1), new(900))] }),
    ], static view => Assert.StartsWith("leader.sync-", NodeDecisions.Decide(view).Rule.Id, StringComparison.Ordinal));
}
