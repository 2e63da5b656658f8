using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using static Patroni.Raft.UnitTests.StateMachine.TestCluster;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Which callback is due, as a story of what one node sees: Patroni's moments and roles.</summary>
public sealed class CallbackWatchTests
{
    private const long NowMs = 2_000_000;
    private static readonly NodeName A = new("a");
    private static readonly ServerView Primary = new PrimaryServer(new(1), new(1000), new(1), new(1000), []),
        Replica = new StandbyServer(new(1), new(1000), new(1000), null, false, []);
    private static readonly ServerView Stopped = new ServerStopped();
    private readonly TestCluster cluster = Led("a", "b");
    private readonly List<string> calls = [];
    private CallbackWatch watch = CallbackWatch.None;

    private NodeView View(ServerView server, bool leads) =>
        cluster.View(A, server, new PresentData(Data("a"), SystemIdentifier, new(1), false, true, new(900)))
            .WithNowMs(NowMs)
            .WithLease(leads ? new(cluster.Lease.Epoch, NowMs + 5_000, false) : null)
            .WithPostmasterStartUnixUs(server is ServerStopped ? 0 : 1);

    private void See(ServerView server, bool leads = false, Func<NodeView, NodeView>? also = null)
    {
        NodeView view = View(server, leads);
        (watch, CallbackCall? call) = watch.Observe(also is null ? view : also(view));
        if (call is not null) calls.Add($"{call.Action} {call.Role}");
    }

    private static readonly FenceFacts Fenced = new(new(1, 5), 1, "the lease is over", 8, 1, 2, 0);

    private static Func<NodeView, NodeView> After(ActionKind kind, bool succeeded = true) =>
        view => view.WithLastAction(new(kind, succeeded, "", NowMs, ""));

    private static Func<NodeView, NodeView> Rewinding(long afterMs) => view => view.WithRunningAction(ActionKind.Rewind).WithNowMs(NowMs + afterMs);

    [Fact]
    public void A_switchover_tells_the_former_primary_of_its_stop_and_then_of_its_new_role()
    {
        See(Primary, leads: true);
        See(Primary, leads: true);
        See(Stopped, leads: true, After(ActionKind.Stop));
        See(Stopped, leads: false, After(ActionKind.Stop));
        See(Replica, leads: false, After(ActionKind.StartStandby));
        See(Replica);
        Assert.Equal(["OnStart Primary", "OnStop Primary", "OnRoleChange Replica"], calls);
    }

    [Fact]
    public void A_promotion_is_a_change_of_role_once()
    {
        See(Replica);
        See(Primary);
        See(Primary, leads: true);
        See(Primary, leads: true);
        Assert.Equal(["OnStart Replica", "OnRoleChange Primary"], calls);
    }

    [Fact]
    public void A_primary_that_was_fenced_is_told_so_whoever_killed_it_and_before_a_long_rewind_once_more()
    {
        See(Primary, leads: true);
        See(Stopped, leads: false);
        See(Stopped, leads: false, Rewinding(1));
        Assert.Equal(2, calls.Count);
        See(Stopped, leads: false, Rewinding(5_000));
        See(Stopped, leads: false, Rewinding(10_000));
        See(Replica);
        Assert.Equal(["OnStart Primary", "OnStop Primary", "OnRoleChange Demoted", "OnRoleChange Replica"], calls);
    }

    [Fact]
    public void What_the_guard_killed_while_no_agent_was_there_is_told_by_the_next_agent()
    {
        See(Stopped);
        See(Stopped, leads: false, view => view.WithFenced(Fenced).WithRunningAction(ActionKind.Rewind));
        See(Stopped, leads: false, view => view.WithFenced(Fenced).WithRunningAction(ActionKind.Rewind));
        See(Replica);
        Assert.Equal(["OnStop Primary", "OnRoleChange Replica"], calls);
    }

    [Fact]
    public void A_primary_that_crashed_and_is_started_again_under_its_lease_only_starts()
    {
        See(Primary, leads: true);
        See(Stopped, leads: true);
        See(Primary, leads: true, After(ActionKind.StartPrimary));
        Assert.Equal(["OnStart Primary", "OnStart Primary"], calls);
    }

    [Fact]
    public void A_primary_that_does_not_start_again_is_demoted_as_soon_as_it_gave_its_leadership_away()
    {
        See(Primary, leads: true);
        See(Stopped, leads: true);
        See(Stopped, leads: true, After(ActionKind.StartPrimary, succeeded: false));
        See(Stopped, leads: false, After(ActionKind.StartPrimary, succeeded: false));
        See(Stopped, leads: false, After(ActionKind.StartPrimary, succeeded: false));
        See(Replica);
        Assert.Equal(["OnStart Primary", "OnRoleChange Demoted", "OnRoleChange Replica"], calls);
    }

    [Fact]
    public void A_promotion_that_failed_is_taken_back()
    {
        See(Replica);
        See(Stopped, leads: true, After(ActionKind.Promote, succeeded: false));
        See(Stopped, leads: false, After(ActionKind.Promote, succeeded: false));
        See(Replica);
        Assert.Equal(["OnStart Replica", "OnRoleChange Demoted", "OnRoleChange Replica"], calls);
    }

    [Fact]
    public void A_restart_is_known_by_the_new_postmaster_and_a_stop_by_its_order()
    {
        See(Replica);
        See(Replica, leads: false, view => view.WithPostmasterStartUnixUs(2));
        See(Stopped, leads: false, After(ActionKind.Stop));
        See(Replica, leads: false, After(ActionKind.StartStandby));
        Assert.Equal(["OnStart Replica", "OnRestart Replica", "OnStop Replica", "OnStart Replica"], calls);
    }

    [Fact]
    public void A_primary_that_nobody_elected_is_told_of_only_when_it_was_adopted()
    {
        See(Primary);
        Assert.Empty(calls);
        See(Primary, leads: true);
        Assert.Equal(["OnStart Primary"], calls);
    }

    /// <summary>Without a quorum a standby leader takes the slot over there for a moment now and then.</summary>
    [Fact]
    public void A_new_source_of_WAL_is_a_reload_and_the_use_of_its_slot_is_none()
    {
        Assert.True(CallbackWatch.IsReload(new FollowAction(new("b")), A));
        Assert.True(CallbackWatch.IsReload(new FollowAction(RemotePrimary.Name), A));
        Assert.False(CallbackWatch.IsReload(new FollowAction(A), A));
        Assert.False(CallbackWatch.IsReload(new FollowAction(null), A));
        Assert.False(CallbackWatch.IsReload(new FollowAction(RemotePrimary.WithoutSlot), RemotePrimary.Name));
        Assert.False(CallbackWatch.IsReload(new FollowAction(RemotePrimary.Name), RemotePrimary.WithoutSlot));
    }
}
