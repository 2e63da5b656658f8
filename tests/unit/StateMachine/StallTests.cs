using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>When a primary that runs is taken for stalled, and what follows.</summary>
public sealed class StallTests
{
    private static readonly NodeName A = new("a");
    private static readonly PresentData Data = new(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, false, new(900));
    private readonly TestCluster cluster = TestCluster.LedWith("""{"ttl":10,"loop_wait":2,"retry_timeout":3}""", "a", "b", "c").Upgraded();
    private StallTracker tracker = StallTracker.None;
    private LeaderChange[] earlierStalls = [];
    private long nowMs = 100_000;

    private static PrimaryServer Primary(PrimaryActivity? activity = null) => new(new(1), new(1000), new(1), new(900), []) { Activity = activity };

    private static PrimaryActivity Idle => new() { FlushLsn = new(1000), CompletedXid = 700, Sessions = 5, Run = 1 };

    /// <summary>Takes a turn every second, and returns the last view.</summary>
    private NodeView Run(int seconds, Func<int, ServerView> server, PortAnswer answer = PortAnswer.Answered, bool isBusy = false, long stepMs = 1000)
    {
        NodeView? view = null;
        for (int i = 0; i < seconds; i++)
        {
            nowMs += stepMs;
            view = TestCluster.Holding(cluster.View(A, server(i), Data).WithNowMs(nowMs).WithUnixNowMs(cluster.NowMs).WithLeaseAtMs(nowMs));
            ClusterEvidence evidence = view.State.Evidence with { Changes = view.State.Evidence.Changes.AddRange(earlierStalls) };
            view = view.WithState(view.State with { StoredEvidence = evidence });
            tracker = tracker.Observe(view.Observed, new(cluster.Lease.Epoch, answer) { IsBusy = isBusy }, nowMs, nowMs);
        }
        return view!.WithStall(tracker);
    }

    private void CannotReach(params string[] names)
    {
        foreach (string name in names)
            cluster.Accept(new TouchMember(new(name), cluster.State.Members[new(name)].Report with { CannotReachLeader = true, ReceiveLsn = new(1000) }));
    }

    /// <summary>PostgreSQL on the standby has told its position.</summary>
    private void Answers(string name) => cluster.Accept(new TouchMember(new(name),
        cluster.State.Members[new(name)].Report with { Flushed = new(new(1), new(1000)) }));

    [Fact]
    public void Hung_postmaster_is_restarted_in_place_while_no_standby_can_be_queried()
    {
        NodeView view = Run(16, static _ => Primary(), PortAnswer.Silent);
        Assert.Equal((false, true), (StallRules.FailsOver(view), StallRules.IsOnlyCopyHung(view)));
    }

    [Fact]
    public void Silent_primary_is_reported_then_fenced_then_released()
    {
        Answers("b");
        NodeView view = Run(5, static _ => Primary(), PortAnswer.Silent);
        Assert.Equal((true, false, false), (StallRules.Note(view) is not null, StallRules.IsDown(view), StallRules.FailsOver(view)));

        view = Run(11, static _ => Primary(), PortAnswer.Silent);
        Assert.True(StallRules.IsDown(view));
        Assert.IsType<Fence>(Assert.Single(NodeDecisions.Decide(view).Effects));
        Assert.False(RoutineProposals.Renews(view));

        view = Run(1, static _ => new ServerStopped(), PortAnswer.Refused);
        Assert.Equal(VacancyReason.Stalled, Assert.IsType<GiveAway>(Assert.Single(NodeDecisions.Decide(view).Effects)).Command.Reason);
    }

    [Theory]
    [InlineData("""{"primary_stall_timeout":0}""")]
    [InlineData("""{"pause":true}""")]
    public void Primary_that_cannot_be_replaced_fails_health_checks_and_keeps_running(string patch)
    {
        cluster.Accept(new PatchConfig(patch, 0));
        NodeView view = Run(60, static _ => Primary(), PortAnswer.Silent);
        Assert.Equal((true, false), (StallRules.IsDown(view), StallRules.FailsOver(view)));
        Assert.DoesNotContain(NodeDecisions.Decide(view).Effects, static effect => effect is Fence);
    }

    [Fact]
    public void Hung_postmaster_without_a_successor_is_restarted_in_place()
    {
        cluster.Accept(new PatchConfig("""{"maximum_lag_on_failover":0}""", 0));
        Assert.DoesNotContain(NodeDecisions.Decide(Run(14, static _ => Primary(), PortAnswer.Silent)).Effects, static effect => effect is Fence);

        NodeView view = Run(2, static _ => Primary(), PortAnswer.Silent);
        Assert.Equal((true, false), (StallRules.IsDown(view), StallRules.FailsOver(view)));
        Assert.Equal("stall.restart", NodeDecisions.Decide(view).Rule);
        Assert.Equal("leader.restart-in-place", NodeDecisions.Decide(Run(1, static _ => new ServerStopped(), PortAnswer.Refused)).Rule);
    }

    [Fact]
    public void Slow_disk_without_a_successor_keeps_the_primary_running()
    {
        cluster.Accept(new PatchConfig("""{"maximum_lag_on_failover":0}""", 0));
        NodeView view = Run(60, static _ => Primary(Idle with { WaitsForWal = true }));
        Assert.Equal((true, false), (StallRules.IsDown(view), StallRules.FailsOver(view)));
        Assert.DoesNotContain(NodeDecisions.Decide(view).Effects, static effect => effect is Fence);
    }

    [Fact]
    public void Failing_connections_cause_a_failover_only_when_no_client_is_served()
    {
        NodeView view = Run(60, static i => Primary(Idle with { RemoteStatementUs = i / 10 }), PortAnswer.Failed);
        Assert.Equal((true, false, false), (StallRules.Note(view) is not null, StallRules.IsDown(view), StallRules.FailsOver(view)));

        Assert.Equal("stall.fence", NodeDecisions.Decide(Run(16, static _ => Primary(Idle), PortAnswer.Failed)).Rule);
    }

    [Fact]
    public void Catalog_lock_fails_health_checks_and_does_not_count_towards_a_failover()
    {
        NodeView view = Run(60, static _ => new ServerUnresponsive(0) { LockedBy = 4711 });
        Assert.Equal((true, false), (StallRules.IsDown(view), StallRules.FailsOver(view)));
        Assert.Contains("4711", StallRules.Note(view), StringComparison.Ordinal);

        Assert.False(StallRules.FailsOver(Run(2, static _ => Primary(), PortAnswer.Silent)));
    }

    [Fact]
    public void Shutdown_is_made_fast_and_then_fenced_if_that_hangs_too()
    {
        NodeView view = Run(16, static _ => Primary() with { IsShuttingDown = true });
        Assert.IsType<RequestFastShutdown>(Assert.Single(NodeDecisions.Decide(view).Effects));
        view = Run(15, static _ => new ServerStarting(100_000) { IsStopping = true });
        Assert.IsType<Fence>(Assert.Single(NodeDecisions.Decide(view).Effects));
        Assert.IsType<GiveAway>(Assert.Single(NodeDecisions.Decide(Run(1, static _ => new ServerStopped())).Effects));
    }

    [Fact]
    public void Shutdown_that_was_left_alone_is_made_fast_before_it_is_fenced()
    {
        cluster.Accept(new PatchConfig("""{"primary_stall_timeout":0}""", 0));
        Assert.NotNull(StallRules.Note(Run(60, static _ => Primary() with { IsShuttingDown = true })));

        cluster.Accept(new PatchConfig("""{"primary_stall_timeout":3}""", 0));
        NodeView view = Run(1, static _ => Primary() with { IsShuttingDown = true });

        Assert.IsType<RequestFastShutdown>(Assert.Single(NodeDecisions.Decide(view).Effects));
    }

    [Fact]
    public void Agent_that_ends_does_not_wait_for_the_clean_stop_of_a_hung_primary()
    {
        NodeView view = Run(5, static _ => Primary(), PortAnswer.Silent).WithShutdownRequested(true);
        Assert.IsType<Fence>(Assert.Single(NodeDecisions.Decide(view).Effects));
    }

    [Fact]
    public void One_answer_starts_the_time_again_and_a_frozen_host_counts_for_little()
    {
        Run(14, static _ => Primary(), PortAnswer.Silent);
        Run(1, static _ => Primary());
        Assert.False(StallRules.IsEstablished(Run(3, static _ => Primary(), PortAnswer.Silent, stepMs: 60_000)));
    }

    [Fact]
    public void Long_crash_recovery_and_slow_flushes_are_no_stall()
    {
        Assert.Equal(StallCause.None, Run(60, static _ => new ServerStarting(0), PortAnswer.Silent).Memory.Stall.Cause);
        Assert.False(StallRules.IsEstablished(Run(60, static i => Primary(Idle with { WaitsForWal = true, FlushLsn = new(1000 + (ulong)(i / 10)) }))));
        Assert.True(StallRules.FailsOver(Run(17, static _ => Primary(Idle with { WaitsForWal = true }))));
    }

    [Fact]
    public void Primary_is_unreachable_only_when_every_standby_says_so_and_it_is_not_busy()
    {
        CannotReach("b");
        Assert.Equal(StallCause.None, Run(30, static _ => Primary(Idle)).Memory.Stall.Cause);
        CannotReach("c");
        Assert.Equal(StallCause.None, Run(30, static _ => Primary(Idle), isBusy: true).Memory.Stall.Cause);
        // Autovacuum takes a transaction ID, but it is no client.
        Assert.True(StallRules.FailsOver(Run(16, static i => Primary(Idle with { CompletedXid = 700 + i }))));
    }

    [Fact]
    public void One_commit_that_no_standby_has_keeps_an_unreachable_primary()
    {
        CannotReach("b", "c");
        NodeView view = Run(120, static i => Primary(i < 10 ? Idle : Idle with { CompletedXid = 701, Sessions = 6, FlushLsn = new(1100) }));
        Assert.Equal((false, false), (StallRules.FailsOver(view), StallRules.IsDown(view)));
        Assert.NotNull(StallRules.Note(view));
    }

    [Fact]
    public void Remote_readers_keep_a_primary_that_standbys_cannot_reach()
    {
        CannotReach("b", "c");
        Assert.False(StallRules.FailsOver(Run(120, static i => Primary(Idle with { RemoteStatementUs = i / 10 }))));
    }

    [Fact]
    public void Five_crashes_within_a_minute_are_a_loop_and_rare_ones_are_not()
    {
        Assert.Equal(StallCause.None, Run(200, static i => Primary(Idle with { Run = 1 + (i / 20) })).Memory.Stall.Cause);
        NodeView view = Run(10, static i => Primary(Idle with { Run = 100 + (i / 2) }));
        Assert.Equal("stall.stop", NodeDecisions.Decide(view).Rule);
    }

    [Fact]
    public void Crashes_count_although_no_query_of_the_agent_succeeds_between_them()
    {
        NodeView view = Run(6, i => new ServerStarting(nowMs)
        {
            SharedMemoryId = PostmasterPidFile.Parse($"7\n/data\n1\n5432\n/tmp\n*\n  5432001 {i,9}\nready   \n")!.SharedMemoryId,
        });
        Assert.Equal("stall.fence", NodeDecisions.Decide(view).Rule);
    }

    [Fact]
    public void Crash_counts_once_when_it_is_seen_during_and_after_its_recovery()
    {
        NodeView view = Run(15, i => (i % 3) switch
        {
            0 => new ServerStarting(nowMs) { SharedMemoryId = i / 3 },
            1 => new ServerStarting(nowMs),
            _ => Primary(Idle with { Run = i }) with { SharedMemoryId = i / 3 },
        });
        Assert.Equal((4, StallCause.None), (view.Memory.Stall.CrashesMs.Count, view.Memory.Stall.Cause));
    }

    [Fact]
    public void Crash_loop_is_not_forgotten_during_its_own_stop()
    {
        NodeView view = Run(6, i => Primary(Idle with { Run = i + 1 }), stepMs: 14_000);
        Assert.Equal("stall.stop", NodeDecisions.Decide(view).Rule);
        for (int i = 0; i < 3; i++)
        {
            nowMs += 5_000;
            tracker = tracker.Observe(view.WithNowMs(nowMs).WithRunningAction(ActionKind.Stop).Observed, PortProbe.None, nowMs, nowMs);
        }
        Assert.Equal("lease.release", NodeDecisions.Decide(Run(1, static _ => new ServerStopped())).Rule);
    }

    [Fact]
    public void Standby_does_not_probe_a_primary_that_is_starting()
    {
        NodeObservation Seen() => cluster.View(new("b"), new StandbyServer(new(1), new(1000), new(1000), A, false, [])).Observed;
        Assert.NotNull(StallRules.TargetOf(Seen()));
        cluster.Accept(new TouchMember(A, cluster.State.Members[A].Report with { State = PostgresState.Starting }));
        Assert.Null(StallRules.TargetOf(Seen()));
    }

    private void StalledBefore(int failovers, long agoMs)
    {
        var opened = new OpenedVacancy(cluster.Index, cluster.NowMs - agoMs, VacancyReason.Stalled, A, default, default);
        earlierStalls = [.. Enumerable.Repeat(opened, failovers)];
    }

    [Theory]
    [InlineData(1, 5_000, true)]
    [InlineData(2, 5_000, false)]
    [InlineData(4, 30_000, true)]
    public void Crash_loop_backs_off_only_if_it_follows_repeated_failovers_at_once(int failovers, long agoMs, bool failsOver)
    {
        StalledBefore(failovers, agoMs);
        NodeView view = Run(6, static i => Primary(Idle with { Run = 1 + i }));
        Assert.Equal((failsOver, failsOver), (StallRules.FailsOver(view), StallRules.IsDown(view)));
        Assert.Equal((StallCause.CrashLoop, true), (StallRules.ReportedCause(view), StallRules.Note(view) is not null));
        Assert.True(StallRules.FailsOver(Run(5, static i => Primary(Idle with { Run = 10 + i }))));
    }

    [Fact]
    public void Hung_primary_is_replaced_in_time_however_many_stalled_before()
    {
        StalledBefore(5, 0);
        Answers("b");
        Assert.True(StallRules.FailsOver(Run(16, static _ => Primary(), PortAnswer.Silent)));
    }

    [Fact]
    public void Unreachable_primary_that_stays_fails_health_checks_until_it_serves_a_client()
    {
        cluster.Accept(new PatchConfig("""{"primary_stall_timeout":0}""", 0));
        CannotReach("b", "c");
        Assert.False(StallRules.IsDown(Run(10, static _ => Primary(Idle))));
        Assert.True(StallRules.IsDown(Run(6, static _ => Primary(Idle))));
        Assert.False(StallRules.IsDown(Run(60, static _ => Primary(Idle with { RemoteStatementUs = 1 }))));
    }

    [Fact]
    public void Crashing_primary_that_stays_fails_health_checks_until_the_crashes_end()
    {
        cluster.Accept(new PatchConfig("""{"primary_stall_timeout":0}""", 0));
        Assert.True(StallRules.IsDown(Run(6, static i => Primary(Idle with { Run = 1 + i }))));
        Assert.False(StallRules.IsDown(Run(15, static _ => Primary(Idle with { Run = 6 }))));
    }

    [Theory]
    [InlineData("true", true)]
    [InlineData("false", false)]
    public void Readers_keep_an_unreachable_synchronous_primary_only_if_it_may_continue_alone(string strict, bool failsOver)
    {
        cluster.Accept(new PatchConfig($$"""{"synchronous_mode":true,"synchronous_mode_strict":{{strict}}}""", 0));
        cluster.Accept(cluster.Sync(0, "b"));
        CannotReach("b", "c");
        Assert.Equal(failsOver, StallRules.FailsOver(Run(16, static i => Primary(Idle with { RemoteStatementUs = i, WaitingXid = 701 }))));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Cancelled_commits_keep_an_unreachable_strict_primary_only_if_a_standby_gets_them(bool isConfirmed)
    {
        cluster.Accept(new PatchConfig("""{"synchronous_mode":true,"synchronous_mode_strict":true}""", 0));
        cluster.Accept(cluster.Sync(0, "b"));
        CannotReach("b", "c");
        NodeView view = Run(16, i =>
        {
            ulong flushed = 2000 + (ulong)i, confirmed = isConfirmed ? flushed : 1000;
            PrimaryActivity activity = Idle with
            {
                FlushLsn = new(flushed),
                CompletedXid = 700 + i,
                StatementUs = i,
                RemoteStatementUs = i,
                WaitingXid = i % 3 == 0 ? 701 + i : 0,
            };
            return Primary(activity) with { Standbys = [new("b", true, new(confirmed), new(confirmed), new(confirmed))] };
        });
        Assert.Equal(!isConfirmed, StallRules.FailsOver(view));
    }

    [Theory]
    [InlineData(2000, 2000, 1500, true, true)]
    // The sender stopped before it read the reply.
    [InlineData(2000, 1900, 2000, true, true)]
    // The standby or the network hangs.
    [InlineData(2500, 2000, 2000, true, false)]
    // Everything was sent, and the commit waits for replay.
    [InlineData(3000, 3000, 3000, true, false)]
    // Another standby confirms the commits.
    [InlineData(2000, 2000, 2000, false, false)]
    public void Wal_sender_is_stuck_if_a_commit_waits_and_its_standby_has_all_that_was_sent(
        ulong sent, ulong confirmed, ulong reported, bool sameCommitWaits, bool failsOver)
    {
        cluster.Accept(new TouchMember(new("b"), cluster.State.Members[new("b")].Report with { ReceiveLsn = new(reported) }));
        ConnectedStandby row = new("b", true, new(confirmed), new(confirmed), new(confirmed)) { SentLsn = new(sent) };
        NodeView view = Run(17, i => Primary(Idle with { FlushLsn = new(3000), WaitingXid = sameCommitWaits ? 701 : 701 + i }) with { Standbys = [row] });
        Assert.Equal(failsOver, NodeDecisions.Decide(view).Effects is [Fence]);
    }

    [Theory]
    [InlineData(true, "failover.fence")]
    [InlineData(false, "switchover.catch-up")]
    public void Operator_fails_over_to_a_standby_that_does_not_stream_only_if_it_cannot_connect(bool cannotConnect, string rule)
    {
        if (cannotConnect) CannotReach("b");
        cluster.Accept(new RequestHandover(HandoverKind.Failover, null, new("b"), null, null));
        cluster.Accept(new ReportCheckpointed(cluster.Lease.Epoch, A, new(900)));
        Assert.Equal(rule, NodeDecisions.Decide(Run(1, static _ => Primary())).Rule);
    }

    [Fact]
    public void Setting_is_refused_below_its_feature_level_as_earlier_versions_refuse_it()
    {
        const string json = """{"primary_stall_timeout":20}""";
        Assert.Equal(ConfigurationProblemKind.UnknownKey, Assert.Single(DynamicConfiguration.Validate(json, FeatureLevels.StallsLevel - 1)).Kind);
        Assert.Empty(DynamicConfiguration.Validate(json));
    }
}
