using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The primary a is lost, and b wins with WAL up to 5000.</summary>
public sealed class PromotionCheckTests
{
    private const string Quorum = """{"synchronous_mode":"quorum"}""";
    private static readonly NodeName B = new("b"), C = new("c");
    private static readonly StandbyServer Delayed = new(new(1), new(5000), new(2000), null, false, []);
    private static readonly StandbyServer Held = Delayed with { RecoveryTarget = "recovery_target_name" };

    [Theory]
    [InlineData(5000, null, "leader.sync-names")]
    [InlineData(3000, 5001UL, "leader.sync-names")]
    [InlineData(3000, 5000UL, "leader.wal-gap")]
    [InlineData(3000, null, "leader.wal-gap")]
    public void Only_a_record_that_reaches_beyond_the_elected_position_may_be_incomplete(ulong end, ulong? next,
        string rule) =>
        Assert.Equal(rule, NodeDecisions.Decide(Winner(Elected(), end, next)).Rule.Id);

    [Fact]
    public void The_files_are_read_first_and_a_gap_must_be_seen_twice()
    {
        NodeView view = Winner(Elected(), 3000);
        WalReading reading = view.Memory.Replication.Reading!;
        Assert.All([null, reading with { SameSinceMs = reading.LookedMs }],
            first => Assert.IsType<ReadWal>(Assert.Single(NodeDecisions.Decide(view.WithReading(first)).Effects)));
        Assert.Equal("leader.read-wal", NodeDecisions.Decide(view.WithReading(null)).Rule.Id);
    }

    [Theory]
    [InlineData(true, 5000, "c")]
    [InlineData(false, 5000, "c")]
    [InlineData(true, 4900, null)]
    [InlineData(false, 4900, null)]
    public void Only_a_member_with_all_elected_wal_replaces_a_winner_with_a_gap(bool isSynchronous, ulong end,
        string? successor)
    {
        TestCluster cluster = Elected(otherIsSynchronous: isSynchronous);
        GiveUp(cluster);
        cluster.Accept(cluster.Stand("b", 3000));
        cluster.Accept(cluster.Stand("c", end));
        cluster.Close();
        Assert.Equal((TestCluster.Name(successor), VerdictRule.WalGap),
            (cluster.State.Leader, cluster.VerdictOf("b").Rule));
        Assert.Equal(LossKind.NotApplicable, Loss(cluster).Kind);
        if (successor is null) return;
        cluster.Promote(2, 1, end);
        Assert.Equal((LossKind.NothingAcknowledged, null), (Loss(cluster).Kind, cluster.State.Members[B].WalGap));
    }

    [Fact]
    public void An_operator_can_accept_the_gap_and_explain_reports_the_loss()
    {
        TestCluster cluster = Elected();
        GiveUp(cluster);
        cluster.Accept(cluster.Stand("b", 3000));
        cluster.Accept(cluster.Stand("c", 3000));
        cluster.Close();
        Assert.Contains(new(NextStepKind.FailoverWithDataLoss, B),
            NextSteps.Of(cluster.State).Select(static step => (step.Kind, step.Member)));

        cluster.Accept(new RequestHandover(HandoverKind.Failover, null, B, null, null) { AcceptsDataLoss = true });
        cluster.Promote(2, 1, 3000);
        Assert.Equal((LossKind.Known, 2000), (Loss(cluster).Kind, Loss(cluster).MissingBytes));
    }

    [Fact]
    public void In_asynchronous_mode_the_gap_is_reported_and_the_winner_is_promoted()
    {
        TestCluster cluster = Elected("{}");
        cluster.Accept(Proposed(Winner(cluster, 3000)));
        Assert.Equal("leader.promote", NodeDecisions.Decide(Winner(cluster, 3000)).Rule.Id);
        cluster.Promote(2, 1, 3000);
        Assert.Equal((LossKind.Known, 2000), (Loss(cluster).Kind, Loss(cluster).MissingBytes));
    }

    [Theory]
    [InlineData(5000, "leader.report-promoted")]
    [InlineData(3000, "leader.wal-gap")]
    public void A_promotion_that_ends_before_the_checked_wal_is_not_recorded(ulong fork, string rule)
    {
        TestCluster cluster = Elected();
        NodeView view = TestCluster.Holding(cluster.View(B,
            new PrimaryServer(new(2), new(fork + 100), new(1), new(900), [TestCluster.Fork(1, fork)])));
        view = view with { Memory = view.Memory with { Replication = new() { Checked = (cluster.Lease.Epoch, new(5000)) } } };
        Assert.Equal(rule, NodeDecisions.Decide(view).Rule.Id);
    }

    [Fact]
    public void A_winner_replays_its_elected_wal_without_the_archive()
    {
        NodeView view = Winner(Elected(), 5000).WithTraits(new() { RestoresFromArchive = true });
        view = view with { Observed = view.Observed with { Postgres = view.Observed.Postgres with { MajorVersion = 15, SegmentBytes = 16 << 20 } } };
        Assert.True(RestoreCommandRules.Suspends(view));
        Assert.False(RestoreCommandRules.Suspends(view.WithServer(Delayed with { ReplayLsn = new(5000) })));
    }

    [Fact]
    public void A_winner_with_a_recovery_target_is_restarted_once_and_never_promoted_with_it()
    {
        NodeView view = Winner(Elected(), 5000).WithServer(Held);
        Assert.Equal("leader.recovery-target", NodeDecisions.Decide(view).Rule.Id);
        view = view.WithLastAction(new(ActionKind.Restart, true, "", view.NowMs, ActionContexts.ContextOf(view.State)));
        Assert.IsType<Fence>(Assert.Single(NodeDecisions.Decide(view).Effects));
    }

    [Theory]
    [InlineData(5000, "c", "follow.wait")]
    [InlineData(4000, null, "election.recovery-target")]
    public void A_recovery_target_is_given_up_only_if_no_other_member_can_win(ulong otherEnd, string? winner, string rule)
    {
        TestCluster cluster = Vacant(Quorum, otherIsSynchronous: true);
        cluster.Accept(new TouchMember(B,
            cluster.State.Members[B].Report with { Findings = ProblemList.Of(new MemberProblem(ProblemCodes.RecoveryTarget, "held")) }));
        cluster.Accept(Proposed(TestCluster.Marked(cluster.View(B, Held))));
        cluster.Accept(cluster.Stand("c", otherEnd));
        Assert.Equal(TestCluster.Name(winner), cluster.State.Leader);
        Assert.Equal(rule, NodeDecisions.Decide(TestCluster.Marked(cluster.View(B, Held))).Rule.Id);
    }

    [Fact]
    public void A_standby_that_restarts_without_its_target_is_not_the_source_of_a_substitute()
    {
        TestCluster cluster = Vacant(Quorum, otherIsSynchronous: true);
        MemberReport plain = cluster.State.Members[B].Report;
        var problem = new MemberProblem(ProblemCodes.RecoveryTarget, "held");
        cluster.Accept(new TouchMember(B, plain with { Findings = ProblemList.Of(problem) }));
        cluster.Accept(Proposed(TestCluster.Marked(cluster.View(B, Held))));
        cluster.Accept(cluster.Stand("c", 4000));

        Decision restart = NodeDecisions.Decide(TestCluster.Marked(cluster.View(B, Held)));
        Assert.Contains(new RunAction(new RestartAction(null, null)), restart.Effects);
        foreach (Propose proposal in restart.Effects.OfType<Propose>()) cluster.Accept(proposal.Command);
        cluster.Accept(new TouchMember(B, plain));
        Assert.Null(ElectionRules.Judge(cluster.State, cluster.Vacancy).Winner);

        cluster.Accept(cluster.Stand("b", 5000));
        Assert.Equal(B, cluster.State.Leader);
    }

    [Fact]
    public void A_switchover_to_a_standby_with_a_recovery_target_is_refused()
    {
        TestCluster cluster = TestCluster.Led("a", "b", "c").Upgraded();
        MemberReport report = cluster.State.Members[B].Report;
        cluster.Accept(new TouchMember(B,
            report with { Findings = ProblemList.Of(new MemberProblem(ProblemCodes.RecoveryTarget, "held")) }));
        Assert.Contains("member.recovery-target",
            Takeover.Judge(cluster.State, cluster.State.Members[B], TakeoverPurpose.Switchover)
                .Obstacles.Select(static one => one.Code));
        Assert.Equal(C, Takeover.Assess(cluster.State, TakeoverPurpose.AutomaticFailover).Best());

        cluster.Accept(new TouchMember(B, cluster.State.Members[B].Report with { ReceiveLsn = new(900_000) }));
        Assert.True(Takeover.IsFailoverPossible(cluster.State));
    }

    [Theory]
    [InlineData(3000, false, "follow.repoint")]
    [InlineData(3008, false, "follow.replay-first")]
    [InlineData(3000, true, "follow.start")]
    [InlineData(3008, true, "follow.replay-first")]
    public void A_standby_gets_an_upstream_only_if_its_complete_records_end_at_the_fork(ulong end, bool isStopped,
        string rule)
    {
        TestCluster cluster = Vacant("{}", false);
        cluster.Accept(cluster.Stand("c", 3000));
        cluster.Close();
        cluster.Promote(2, 1, 3000);
        NodeView view = cluster.View(B, isStopped ? new ServerStopped() : Delayed);
        Assert.Equal("follow.read-wal", NodeDecisions.Decide(view).Rule.Id);

        Decision decision = NodeDecisions.Decide(view.WithReadableWal(1, end));
        Assert.Equal(rule, decision.Rule.Id);
        NodeName? upstream = decision.Effects.OfType<RunAction>().Select(static run => run.Action switch
        {
            FollowAction follow => follow.Upstream,
            StartStandbyAction start => start.Upstream,
            _ => Assert.IsType<RestartAction>(run.Action).Upstream,
        }).SingleOrDefault();
        Assert.Equal(end == 3000 ? C : null, upstream);
    }

    [Fact]
    public void A_standby_with_a_restore_command_is_judged_by_its_files()
    {
        NodeView view = Following(Delayed with { EndOfWal = new(3000) }, "{}");
        Assert.Equal("follow.repoint", NodeDecisions.Decide(view).Rule.Id);
        view = WithArchive(view);
        Assert.Equal("follow.read-wal", NodeDecisions.Decide(view).Rule.Id);
        Assert.Equal("follow.replay-first", NodeDecisions.Decide(view.WithReadableWal(1, 4000)).Rule.Id);
    }

    [Theory]
    [InlineData(2000, "follow.wal-gap")]
    [InlineData(3000, "follow.not-streaming")]
    public void A_standby_that_has_lost_received_wal_restarts_to_stream_it_again(ulong end, string rule)
    {
        NodeView view = Following(Delayed with { EndOfWal = new(3000), Upstream = C }, "{}");
        Assert.Equal("follow.read-wal", NodeDecisions.Decide(view).Rule.Id);
        Assert.NotEqual("follow.wal-gap", NodeDecisions.Decide(view.WithReadableWal(1, end)).Rule.Id);
        Assert.Equal(rule, NodeDecisions.Decide(ReadTwice(view, end)).Rule.Id);

        NodeView withoutLeader = Following((StandbyServer)view.Server, "{}", renewedMs: 0);
        Assert.Equal("follow.not-streaming", NodeDecisions.Decide(ReadTwice(withoutLeader, end)).Rule.Id);
    }

    [Theory]
    [InlineData(2000, "follow.wal-removed")]
    [InlineData(2500, "follow.wal-gap")]
    public void A_gap_that_returns_after_the_restart_causes_no_second_one(ulong end, string rule)
    {
        NodeView view = Following(Delayed with { EndOfWal = new(3000), Upstream = C }, "{}");
        ReplicationMemory restarted = view.Memory.Replication with { GapAtRestart = new(2000) };
        view = view with { Memory = view.Memory with { Replication = restarted } };
        Assert.Equal(rule, NodeDecisions.Decide(ReadTwice(view, end)).Rule.Id);
    }

    [Theory]
    [InlineData(UpstreamCopy.Unknown, "follow.read-wal")]
    [InlineData(UpstreamCopy.Lost, "follow.wal-removed")]
    public void A_gap_causes_no_restart_unless_the_upstream_has_the_same_segment(UpstreamCopy copy, string rule) =>
        Assert.Equal(rule, NodeDecisions.Decide(
            ReadTwice(Following(Delayed with { EndOfWal = new(3000), Upstream = C }, "{}"), 2000, copy)).Rule.Id);

    [Theory]
    [InlineData(Quorum, "follow.not-streaming")]
    [InlineData("""{"synchronous_mode":"quorum","synchronous_mode_strict":true}""", "follow.recovery-target")]
    public void A_standby_keeps_its_target_after_a_failover_unless_commits_wait_for_it(string configuration, string rule) =>
        Assert.Equal(rule,
            NodeDecisions.Decide(Following(Held with { EndOfWal = new(3000), Upstream = C }, configuration)).Rule.Id);

    [Theory]
    [InlineData(true, "election.read-wal")]
    [InlineData(false, "follow.read-wal")]
    public void A_standby_stands_with_the_wal_that_it_had_before_its_start(bool hasLeaseExpired, string rule)
    {
        TestCluster cluster = TestCluster.LedWith(Quorum, "a", "b", "c").Upgraded();
        cluster.Accept(cluster.Sync(1, "b", "c"));
        if (hasLeaseExpired) cluster.Expire();
        NodeView stopped = WithArchive(cluster.View(B));
        Assert.Equal(rule, NodeDecisions.Decide(stopped).Rule.Id);
        if (!hasLeaseExpired) cluster.Expire();

        ReplicationMemory memory = stopped.WithReadableWal(1, 5000)
            .Memory.Replication.Observe(stopped.Observed, stopped.Server, null, null);
        NodeView started = WithArchive(cluster.View(B, Delayed with { EndOfWal = new(2000) }));
        started = started with { Memory = started.Memory with { Replication = memory.Observe(started.Observed, started.Server, null, null) } };
        Assert.Equal(new Lsn(5000), Assert.IsType<StandForElection>(Proposed(started)).EndOfWal);
    }

    private static NodeView ReadTwice(NodeView view, ulong end, UpstreamCopy copy = UpstreamCopy.Same) => view.WithReading(
        new(new(new(1), new(end), null) { UpstreamCopy = copy }, default, view.NowMs, view.NowMs, view.NowMs - 1000));

    private static NodeView WithArchive(NodeView view) => view.WithTraits(view.Traits with { RestoresFromArchive = true });

    /// <summary>The view of b a minute after c has been promoted at 3000.</summary>
    private static NodeView Following(StandbyServer server, string configuration, long renewedMs = 60_000)
    {
        TestCluster cluster = TestCluster.LedWith(configuration, "a", "b", "c").Upgraded();
        if (configuration != "{}") cluster.Accept(cluster.Sync(0, "c"));
        cluster.Expire();
        cluster.Accept(cluster.Stand("c", 3000));
        cluster.Close();
        cluster.Promote(2, 1, 3000);
        NodeView view = cluster.View(B, server);
        RaftObservation raft = view.Observed.Raft with { Timers = ExpiryTimers.Empty.Observe(cluster.State, renewedMs) };
        return (view with { Observed = view.Observed with { Raft = raft } }).WithNowMs(60_000)
            .WithFollowMark(FollowMark.Of(cluster.State.LatestPromotion!, cluster.State));
    }

    private static TestCluster Vacant(string configuration, bool otherIsSynchronous)
    {
        TestCluster cluster = TestCluster.LedWith(configuration, "a", "b", "c").Upgraded();
        if (configuration == Quorum) cluster.Accept(otherIsSynchronous ? cluster.Sync(1, "b", "c") : cluster.Sync(0, "b"));
        cluster.Expire();
        return cluster;
    }

    private static TestCluster Elected(string configuration = Quorum, bool otherIsSynchronous = true)
    {
        TestCluster cluster = Vacant(configuration, otherIsSynchronous);
        cluster.Accept(cluster.Stand("b", 5000));
        cluster.Accept(cluster.Stand("c", 4900));
        cluster.Renew(0);
        return cluster;
    }

    private static NodeView Winner(TestCluster cluster, ulong end, ulong? next = null)
    {
        NodeView view = TestCluster.Holding(cluster.View(B, Delayed));
        var wal = new ReadableWal(new(1), new(end), next is { } declared ? new Lsn(declared) : null);
        return view.WithReading(new(wal, Delayed.EndOfWal, view.NowMs, view.NowMs, view.NowMs - 1000));
    }

    private static void GiveUp(TestCluster cluster)
    {
        cluster.Accept(Proposed(Winner(cluster, 3000)));
        Assert.IsType<Fence>(Assert.Single(NodeDecisions.Decide(Winner(cluster, 3000)).Effects));
        Decision release = NodeDecisions.Decide(TestCluster.Holding(cluster.View(B)));
        cluster.Accept(Assert.IsType<GiveAway>(Assert.Single(release.Effects)).Command);
    }

    private static Command Proposed(NodeView view) =>
        Assert.IsType<Propose>(Assert.Single(NodeDecisions.Decide(view).Effects)).Command;

    private static LossVerdict Loss(TestCluster cluster) => LeadershipStories.Tell(cluster.State.Events)[0].Loss;
}
