using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Decision rules that the simulation does not reach, and that no other unit test covers.</summary>
public sealed class RareRuleTests
{
    private static readonly NodeName A = new("a"), B = new("b");
    private static readonly PrimaryServer Primary = new(new(1), new(1000), new(1), new(500), []);
    private static readonly StandbyServer Standby = new(new(1), new(1000), new(1000), null, false, []);
    private readonly TestCluster cluster = TestCluster.Led("a", "b").Upgraded();

    [Fact]
    public void A_standby_is_killed_when_another_host_takes_its_directory() =>
        Expect<Fence>("data.taken", cluster.View(B, Standby).WithDirectoryTaken("taken"));

    [Fact]
    public void An_unusable_directory_is_left_alone() => ExpectWait("data.unusable", cluster.View(B, null, new UnusableData("unreadable")));

    [Fact]
    public void After_a_reboot_the_leader_keeps_its_lease_while_it_watches_the_heartbeat() =>
        ExpectWait("data.unusable", TestCluster.Holding(cluster.View(A, null, new UnusableData("watched") { IsPending = true })));

    [Fact]
    public void The_leader_awaits_a_missing_volume_for_a_limited_time_and_only_without_a_synchronous_standby()
    {
        NodeView At(long nowMs) => TestCluster.Holding(
            cluster.View(A, null, new UnusableData("not mounted") { IsUnmounted = true }).WithNowMs(nowMs));
        ExpectWait("data.unusable", At(29_000));
        Expect<GiveAway>("lease.release", At(30_000));
        cluster.Accept(new PatchConfig("""{"synchronous_mode":true}""", 0));
        cluster.Accept(cluster.Sync(0, "b"));
        Expect<GiveAway>("lease.release", At(1_000));
    }

    [Fact]
    public void In_a_pause_the_leader_keeps_its_lease_while_its_files_are_replaced()
    {
        NodeView Replaced() => TestCluster.Holding(cluster.View(A, null, new UnusableData("no control file")));
        Expect<GiveAway>("lease.release", Replaced());
        Configure("""{"pause": true}""");
        ExpectWait("pause.no-start", Replaced());
        cluster.Accept(new RequestHandover(HandoverKind.Failover, null, B, null, null));
        Assert.Equal(B, Expect<GiveAway>("lease.release", Replaced()).Command.Candidate);
    }

    [Fact]
    public void A_bootstrap_without_the_claim_is_cancelled() =>
        Expect<CancelAction>("init.claim-lost", cluster.View(B).WithRunningAction(ActionKind.Initialize));

    [Fact]
    public void A_rewind_that_waits_for_the_archive_yields_to_an_election()
    {
        cluster.Expire();
        NodeView view = cluster.View(B).WithRunningAction(ActionKind.Rewind);
        Expect<CancelAction>("action.backlog", view with { Observed = view.Observed with { Archive = new() { BlocksAction = true } } });
    }

    [Fact]
    public void A_primary_on_an_earlier_timeline_is_killed()
    {
        cluster.Accept(new ReportPromoted(cluster.Lease.Epoch, A, new(2), new(1), new(900)));
        Expect<Fence>("leader.wrong-timeline", TestCluster.Holding(cluster.View(A, Primary)));
    }

    [Fact]
    public void A_delayed_winner_ends_the_delay_before_its_promotion()
    {
        cluster.Expire();
        cluster.Accept(cluster.Stand("b", 1000));
        cluster.Renew(1000);
        RunAction run = Expect<RunAction>("leader.end-delay", TestCluster.Holding(cluster.View(B, Standby with { AppliesLate = true })));
        Assert.True(((FollowAction)run.Action).EndsDelay);
    }

    [Fact]
    public void A_fenced_member_refuses_a_restart()
    {
        cluster.Accept(new SetNodeMode(B, NodeMode.Fence, null));
        Expect<RefuseRequest>("operator.fence-refused", cluster.View(B).WithRequest(NodeRequest.Restart));
    }

    [Fact]
    public void A_demotion_waits_for_the_end_of_a_pause()
    {
        Configure("""{"pause": true, "standby_cluster": {"host": "far"}}""");
        ExpectWait("pause.no-demotion", TestCluster.Holding(cluster.View(A, Primary)));
    }

    [Fact]
    public void A_writable_server_in_a_standby_cluster_is_killed_unless_the_cluster_is_paused()
    {
        Configure("""{"standby_cluster": {"host": "far"}}""");
        cluster.Accept(new FollowRemote(cluster.Lease.Epoch, A, cluster.State.Following!.RequestIndex, new(1), new(1000)));
        Expect<Fence>("standby.fence", cluster.View(B, Primary));
        Configure("""{"pause": true}""");
        ExpectWait("pause.writable-standby", cluster.View(B, Primary));
    }

    [Fact]
    public void A_standby_that_depends_on_a_hung_archive_reports_it() => ExpectWait("recovery.restore-hangs",
        TestCluster.Marked(cluster.View(B, Standby with { Recovery = new() { RestoreBusyMs = 30_000, RestoreSilentMs = 30_000 } }))
            .WithTraits(new() { NoStream = true, RestoresFromArchive = true }));

    [Fact]
    public void A_standby_whose_wal_is_gone_keeps_its_data() => ExpectWait("follow.wal-removed",
        TestCluster.Marked(cluster.View(B, Standby with { Upstream = A, MissingSegment = "000000010000000000000001" })));

    [Fact]
    public void A_failed_change_of_the_major_version_is_not_repeated_at_once()
    {
        NodeView view = cluster.View(B);
        view = view.WithLastAction(new(ActionKind.ChangeVersion, false, "no space", view.NowMs, ActionContexts.ContextOf(view.State)));
        ExpectWait("upgrade.switch-failed", view with { Observed = view.Observed with { Upgrade = new() { Stage = UpgradeStage.Switching } } });
    }

    [Fact]
    public void A_major_upgrade_keeps_the_primary_running_until_its_wal_is_archived()
    {
        var step = new OperationStep("stop-primary", 0) { Tasks = [new(A, TaskKind.StopPrimary)] };
        NodeView view = TestCluster.Holding(cluster.View(A, Primary)).WithArchiveWaiting(5);
        view = view.WithState(view.State with { Operations = [new(1, "upgrade", "{}", 0, cluster.Lease.Epoch, null, step)] });
        TaskTracker asking = TaskTracker.Observe(null, view.Observed, isConfigured: true)!.Confirm(view.Observed)!;
        cluster.Touch("a");
        view = view.WithState(cluster.State with { Operations = view.State.Operations });

        ExpectWait("upgrade.archive", view with { Memory = view.Memory with { Task = TaskTracker.Observe(asking, view.Observed, isConfigured: true) } });
    }

    private void Configure(string patch) => cluster.Accept(new PatchConfig(patch, 0));

    private static T Expect<T>(string rule, NodeView view)
    {
        Decision decision = NodeDecisions.Decide(view);
        Assert.Equal(rule, decision.Rule.Id);
        return Assert.IsType<T>(Assert.Single(decision.Effects));
    }

    private static void ExpectWait(string rule, NodeView view)
    {
        Decision decision = NodeDecisions.Decide(view);
        Assert.Equal(rule, decision.Rule.Id);
        Assert.Empty(decision.Effects);
    }
}
