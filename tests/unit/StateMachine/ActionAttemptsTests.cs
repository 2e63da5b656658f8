using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>What fails again and again waits longer every time, up to a bound, and says why.</summary>
public sealed class ActionAttemptsTests
{
    private static readonly NodeName A = new("a"), B = new("b");

    private static ActionResult Ended(ActionKind kind, bool succeeded, long atMs, string context = "", string reason = "it is so") =>
        new(kind, succeeded, succeeded ? "" : reason, atMs, context);

    private static ActionAttempts After(params ActionResult[] results) =>
        results.Aggregate(ActionAttempts.None, static (attempts, result) => attempts.Observe(result));

    private static NodeView View(TestCluster cluster, NodeName self, DataView data, ServerView server) =>
        cluster.View(self, server, data).WithNowMs(1_000_000);

    private static PresentData Standby => new(TestCluster.Data("b"), TestCluster.SystemIdentifier, new(1), true, true, new(1000));

    [Theory]
    [InlineData(ActionKind.Initialize, 60_000)]
    [InlineData(ActionKind.Clone, 60_000)]
    [InlineData(ActionKind.Rewind, 60_000)]
    [InlineData(ActionKind.RemoveData, 60_000)]
    [InlineData(ActionKind.StartStandby, 30_000)]
    public void The_pause_doubles_up_to_its_bound(ActionKind kind, long longest)
    {
        Assert.Equal(2000, ActionAttempts.PauseMs(kind, 1, 2000));
        Assert.Equal(4000, ActionAttempts.PauseMs(kind, 2, 2000));
        long before = 0;
        for (int count = 1; count < 200; count++)
        {
            long pause = ActionAttempts.PauseMs(kind, count, 2000);
            Assert.InRange(pause, Math.Max(before, 1000), longest);
            before = pause;
        }
        Assert.Equal(longest, before);
        Assert.Equal(90_000, ActionAttempts.PauseMs(kind, 5, 90_000));
    }

    [Fact]
    public void What_only_tells_a_running_server_something_is_not_held_up() => Assert.Equal(2000, ActionAttempts.PauseMs(ActionKind.Follow, 50, 2000));

    [Fact]
    public void Failures_are_counted_whatever_repairs_lie_between_and_forgotten_with_a_success()
    {
        ActionAttempts attempts = After(Ended(ActionKind.Clone, false, 1), Ended(ActionKind.RemoveData, true, 2), Ended(ActionKind.Clone, false, 3));
        Assert.Equal((2, 3L), (attempts.Failed[ActionKind.Clone].Count, attempts.Failed[ActionKind.Clone].EndedMs));
        Assert.Empty(attempts.Observe(Ended(ActionKind.Clone, true, 4)).Failed);
    }

    [Theory]
    [InlineData(ActionKind.Clone)]
    [InlineData(ActionKind.StartStandby)]
    [InlineData(ActionKind.Promote)]
    public void What_stood_in_the_way_of_a_server_that_came_up_is_not_told_any_more(ActionKind kind) =>
        Assert.Empty(After(Ended(ActionKind.Rewind, false, 1), Ended(ActionKind.RemoveData, false, 2), Ended(kind, true, 3)).Failed);

    [Fact]
    public void A_server_that_ends_by_itself_right_after_every_start_counts_as_one_that_does_not_start()
    {
        ActionResult first = Ended(ActionKind.StartStandby, true, 1000), second = Ended(ActionKind.StartStandby, true, 3000);
        Assert.Equal(1, After(first, second).Failed[ActionKind.StartStandby].Count);
        Assert.Equal(2, After(first, second, Ended(ActionKind.StartStandby, true, 5000)).Failed[ActionKind.StartStandby].Count);
        // One that ran for a while, or that was stopped, begins anew.
        Assert.Empty(After(first, Ended(ActionKind.StartStandby, true, 1000 + ActionAttempts.SettledMs)).Failed);
        Assert.Empty(After(first, Ended(ActionKind.Stop, true, 2000), second).Failed);
    }

    [Fact]
    public void A_cluster_that_nobody_may_create_is_trouble_that_people_hear_of()
    {
        NodeView view = View(TestCluster.Registered("a"), A, new NoData(), new ServerStopped());
        Decision decision = NodeDecisions.Decide(view.WithTraits(view.Traits with { FailoverPriority = 0 }));
        Assert.Equal("init.nofailover", decision.Rule);
        Assert.True(decision.IsTrouble);
    }

    [Fact]
    public void A_bootstrap_that_failed_is_not_begun_again_before_its_pause_is_over()
    {
        TestCluster cluster = TestCluster.Registered("a", "b");
        ActionAttempts thrice = After(Ended(ActionKind.Initialize, false, 999_000 - 2), Ended(ActionKind.Initialize, false, 999_000 - 1),
            Ended(ActionKind.Initialize, false, 999_000, "", "post_init failed"));
        NodeView view = View(cluster, A, new NoData(), new ServerStopped()).WithAttempts(thrice).WithLastAction(Ended(ActionKind.Initialize, false, 999_000));
        Decision decision = NodeDecisions.Decide(view);
        Assert.Equal("init.failed", decision.Rule);
        Assert.Empty(decision.Effects);
        Assert.Contains("post_init failed", decision.Reason);
        Assert.Contains("post_init failed", NodeFailures.WhatFails(view));
        long pause = ActionAttempts.PauseMs(ActionKind.Initialize, 3, cluster.State.Settings.LoopWaitMs);
        Assert.Equal("init.failed", NodeDecisions.Decide(view.WithNowMs(999_000 + pause - 1)).Rule);
        Assert.Equal("init.claim", NodeDecisions.Decide(view.WithNowMs(999_000 + pause)).Rule);
    }

    [Fact]
    public void A_clone_that_leaves_half_a_directory_waits_too_and_another_leader_is_tried_at_once()
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        string here = ActionContexts.ContextOf(cluster.State);
        ActionAttempts attempts = After(Ended(ActionKind.Clone, false, 990_000, here), Ended(ActionKind.RemoveData, true, 990_001),
            Ended(ActionKind.Clone, false, 999_999, here, "no space left"),
            Ended(ActionKind.RemoveData, true, 1_000_000));
        NodeView view = View(cluster, B, new NoData(), new ServerStopped()).WithAttempts(attempts)
            .WithLastAction(Ended(ActionKind.RemoveData, true, 1_000_000));
        Assert.Equal("follow.clone-failed", NodeDecisions.Decide(view).Rule);
        Assert.Contains("no space left", NodeDecisions.Decide(view).Reason);
        ActionAttempts elsewhere = After(Ended(ActionKind.Clone, false, 999_999, "epoch 1.1"));
        Assert.Equal("follow.clone", NodeDecisions.Decide(view.WithAttempts(elsewhere)).Rule);
    }

    [Fact]
    public void A_directory_that_cannot_be_cleared_is_not_tried_in_every_turn()
    {
        TestCluster cluster = TestCluster.Registered("a", "b");
        NodeView view = View(cluster, A, new UnfinishedData(UnfinishedWork.Initialization), new ServerStopped());
        Assert.NotEmpty(NodeDecisions.Decide(view).Effects);
        Decision later = NodeDecisions.Decide(view.WithAttempts(After(Ended(ActionKind.RemoveData, false, 999_500, "", "EBUSY"))));
        Assert.Empty(later.Effects);
        Assert.Contains("EBUSY", later.Reason);
    }

    [Fact]
    public void A_standby_that_does_not_stay_up_is_started_more_and_more_rarely()
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        string here = ActionContexts.ContextOf(cluster.State);
        ActionResult[] starts = [.. Enumerable.Range(0, 5).Select(i => Ended(ActionKind.StartStandby, true, 999_990 + i, here))];
        NodeView view = View(cluster, B, Standby, new ServerStopped()).WithAttempts(After(starts)).WithLastAction(starts[^1]);
        Assert.Equal("follow.start-failed", NodeDecisions.Decide(view).Rule);
        Assert.Equal("follow.start", NodeDecisions.Decide(view.WithAttempts(After(starts[0]))).Rule);
    }
}
