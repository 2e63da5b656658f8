using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>What the core of a node says in which order, and what it remembers when a step of its driver comes to nothing.</summary>
public sealed class NodeCoreTests
{
    private static readonly NodeName A = new("a");
    private readonly TestCluster cluster = TestCluster.Led("a", "b", "c");
    private readonly HashSet<Command> underWay = [];
    private readonly NodeCore core = new(A, 77, NodeMemory.Empty);
    private static PrimaryServer Writing => new(new(1), new(1_000), new(1), new(500), []);

    private NodeObservation Look(long now, ServerView? server = null, Func<NodeView, NodeView>? change = null)
    {
        var data = new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, false, new(1_000));
        NodeView world = cluster.View(A, server ?? Writing, data).WithNowMs(now).WithIsManaged(true).WithMayBeWritable(true);
        return (change is null ? world : change(world)).WithUnderWay(underWay)
            .Seen(TestCluster.PeerOf("a"), ExpiryTimers.Empty.Observe(cluster.State, now), now);
    }

    private Proposal Renewal(NodeOutput output) => Assert.Single(output.Proposals, static proposal => proposal.Command is RenewLeader);

    /// <summary>The core after a renewal of its own was accepted.</summary>
    private void Prove(long now)
    {
        Proposal renewal = Renewal(core.Step(Look(now)));
        Assert.True(cluster.Do(renewal.Id, renewal.Command).IsAccepted);
    }

    [Fact]
    public void An_accepted_renewal_is_told_to_all_who_fence_before_anything_else_with_the_clock_from_before_the_proposal()
    {
        Prove(5_000);
        NodeOutput output = core.Step(Look(5_100));
        var told = Assert.IsType<TellLease>(output.Safeguards[0]);
        long ttl = cluster.Lease.TtlMs;
        Assert.Equal(new HeldLease(cluster.Lease.Epoch, 5_000 + ttl - LeaseTimings.DriftMarginMs(ttl), false), told.Lease);
        Assert.False(told.IsRequired);
        Assert.Equal(new SetArming(true), output.Safeguards[1]);
        Assert.Equal("leader.report-checkpointed", output.Decision!.Rule);
    }

    [Fact]
    public void A_renewal_that_shortens_the_lease_is_proposed_only_when_all_who_fence_know_it()
    {
        cluster.Accept(new PatchConfig("""{"pause":true}""", 0));
        Prove(5_000);
        core.Step(Look(5_100));
        Assert.True(core.State.Lease.Keeper.Held!.Unbounded);
        cluster.Accept(new PatchConfig("""{"pause":null}""", 0));

        NodeOutput output = core.Step(Look(9_000));
        Assert.True(Renewal(output).NeedsHold);
        Assert.False(Assert.Single(output.Safeguards.OfType<TellLease>(), static tell => tell.IsRequired).Lease!.Unbounded);

        NodeOutput rest = core.Step(new Unheld(output));
        Assert.DoesNotContain(rest.Proposals, static proposal => proposal.Command is RenewLeader);
        Assert.True(core.State.Lease.Keeper.Held!.Unbounded);
    }

    [Fact]
    public void Effects_are_ordered_as_addresses_then_safeguards_then_proposals_then_the_decision()
    {
        cluster.Accept(new TouchMember(new("b"), TestCluster.Report("b") with { ReplicationState = ReplicationState.Streaming }));
        Prove(5_000);

        NodeOutput output = core.Step(Look(9_000, null, static view => view.WithShutdownRequested(true)));

        Type[] order = [typeof(KeepAddresses), typeof(TellLease), typeof(SetArming), typeof(Proposal), typeof(RunAction), typeof(TendWatchdog)];
        Type[] found = [.. output.Effects.Select(static effect => effect.GetType()).Where(order.Contains)];
        Assert.Equal(order, found.Distinct());
        Assert.Equal(found.OrderBy(type => Array.IndexOf(order, type)), found);
    }

    [Fact]
    public void Unacknowledged_lease_leaves_the_later_effects_and_repeats_no_earlier_one()
    {
        cluster.Accept(new PatchConfig("""{"pause":true}""", 0));
        Prove(5_000);
        core.Step(Look(5_100));
        cluster.Accept(new PatchConfig("""{"pause":null}""", 0));

        NodeOutput rest = core.Step(new Unheld(core.Step(Look(9_000))));

        Assert.DoesNotContain(rest.Effects, static effect => effect is Safeguard or KeepAddresses or MarkDirectory);
        Assert.Contains(new TendWatchdog(), rest.Effects);
    }

    /// <summary>Scripts and alerts take "initdb failed" and "crashed" at their word.</summary>
    [Theory]
    [InlineData(ActionKind.Initialize, true, PostgresState.Initializing)]
    [InlineData(ActionKind.Initialize, false, PostgresState.InitdbFailed)]
    [InlineData(ActionKind.Clone, true, PostgresState.Stopped)]
    [InlineData(ActionKind.StartStandby, true, PostgresState.Crashed)]
    public void What_has_just_succeeded_is_not_reported_as_a_failure(ActionKind kind, bool succeeded, PostgresState reported)
    {
        ClusterState led = TestCluster.Led("b", "a", "c").State;
        DataView data = kind == ActionKind.Initialize
            ? new UnfinishedData(UnfinishedWork.Initialization)
            : new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, false, new(1_000));
        core.Step(new Ended(new(kind, succeeded, "", 4_900, ActionContexts.ContextOf(led))));
        NodeOutput output = core.Step(Look(5_000, new ServerStopped(), view => view.WithState(led).WithData(data).WithIsOutdated(succeeded)));
        Assert.Equal(reported, output.View!.Report.State);
    }

    [Theory]
    [InlineData(ActionKind.StartStandby, 5_001, PostgresState.Starting)]
    [InlineData(ActionKind.RemoveData, 5_001, PostgresState.CreatingReplica)]
    [InlineData(ActionKind.StartStandby, 4_999, PostgresState.Crashed)]
    public void Only_a_look_that_began_after_a_step_of_a_clone_shows_a_crash(ActionKind kind, long endedMs, PostgresState reported)
    {
        ClusterState led = TestCluster.Led("b", "a", "c").State;
        var data = new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), true, false, new(1_000));
        core.Step(new Ended(new(kind, true, "", endedMs, ActionContexts.ContextOf(led))));
        NodeObservation seen = Look(5_000, new ServerStopped(), view => view.WithState(led).WithData(data).WithIsOutdated(true));
        Assert.Equal(reported, core.Step(seen with { NowMs = 5_002 }).View!.Report.State);
    }

    [Theory]
    [InlineData(true, PostgresState.Stopped)]
    [InlineData(false, PostgresState.Crashed)]
    public void A_restarted_agent_does_not_take_a_copy_that_was_never_started_for_crashed(bool isFresh, PostgresState reported)
    {
        ClusterState led = TestCluster.Led("b", "a", "c").State;
        var data = new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), true, false, new(1_000)) { NeverConsistent = isFresh };
        Assert.Equal(reported, core.Step(Look(5_000, new ServerStopped(), view => view.WithState(led).WithData(data))).View!.Report.State);
    }

    /// <summary>A stop that was withdrawn before the signal has not interrupted PostgreSQL.</summary>
    [Theory]
    [InlineData(true, PostgresState.Stopping)]
    [InlineData(false, PostgresState.Running)]
    public void Stopped_server_is_not_reported_as_running_by_an_older_look(bool hasInterrupted, PostgresState reported)
    {
        core.Step(new Ended(new(ActionKind.Stop, true, "", 5_000, ActionContexts.ContextOf(cluster.State))));
        NodeObservation seen = Look(5_000) with { NowMs = 5_001, Action = new() { IsOutdated = true, Interrupts = hasInterrupted } };
        Assert.Equal(reported, core.Step(seen).View!.Report.State);
    }

    [Fact]
    public void Cancelled_failover_does_not_kill_the_restarted_primary_before_the_cancellation_is_applied()
    {
        Prove(5_000);
        cluster.Accept(new TouchMember(new("b"), cluster.State.Members[new("b")].Report with { ReceiveLsn = new(10), ReplayLsn = new(10) }));
        cluster.Accept(new RequestHandover(HandoverKind.Failover, null, new("b"), null, null));
        core.Step(new Ended(new(ActionKind.Stop, false, "hung", 5_100, ActionContexts.ContextOf(cluster.State))));
        Assert.Equal("switchover.stop-failed", core.Step(Look(5_200, new ServerStopped())).Decision!.Rule);

        Decision decision = core.Step(Look(5_300, new ServerStarting(5_250))).Decision!;
        Assert.True(decision.Effects is [Propose { Command: ClearHandover }], decision.Rule);
    }

    /// <summary>Whoever corrected what keeps PostgreSQL down does not wait for the pause after the last failure.</summary>
    [Fact]
    public void Under_another_configuration_what_failed_is_tried_again_at_once()
    {
        ClusterState led = TestCluster.Led("b", "a", "c").State;
        var data = new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), true, true, new(1_000));
        NodeOutput Turn(long now) => core.Step(Look(now, new ServerStopped(), view => view.WithState(led).WithData(data)));
        static bool Starts(NodeOutput output) => output.Effects.OfType<RunAction>().Any(static run => run.Action is StartStandbyAction);
        TakeConfiguration? Read(long file) => core.Step(new ConfigRead(led, file, new ServerStopped(), data, 5_000)).Configuration;
        Assert.NotNull(Read(0));
        Assert.True(Starts(Turn(5_000)));
        core.Step(new Ended(new(ActionKind.StartStandby, false, "it does not", 5_100, ActionContexts.ContextOf(led))));
        Assert.False(Starts(Turn(5_200)));
        // The same configuration once more is no other.
        core.Step(new ConfigStale());
        Assert.NotNull(Read(0));
        Assert.False(Starts(Turn(5_250)));
        core.Step(new ConfigStale());
        Assert.NotNull(Read(1));
        Assert.True(Starts(Turn(5_300)));
    }

    [Fact]
    public void A_configuration_is_taken_once_when_nothing_runs_and_again_after_a_failed_write_or_a_promotion()
    {
        Prove(5_000);
        core.Step(Look(5_100));
        ConfigurationStep? Read(long now, bool isBusy = false) =>
            core.Step(new ConfigRead(cluster.State, 0, Writing, Look(now).Data, now) { IsBusy = isBusy }).Configuration?.Step;
        Assert.Null(Read(5_200, isBusy: true));
        Assert.Equal(ConfigurationStep.Files, Read(5_200));
        Assert.Null(Read(5_300));
        core.Step(new ConfigUnwritten(5_400));
        Assert.Null(Read(5_399 + ConfigurationWatch.RetryMs));
        Assert.Equal(ConfigurationStep.Files, Read(5_400 + ConfigurationWatch.RetryMs));
        cluster.Accept(new PatchConfig("""{"loop_wait":2}""", 0));
        Assert.Equal(ConfigurationStep.Files, Read(11_000));
        core.Step(new Ended(new(ActionKind.Promote, false, "it did not end", 11_100, "")));
        Assert.Null(Read(11_200));
        core.Step(new Ended(new(ActionKind.Promote, true, "", 11_300, "")));
        Assert.Equal(ConfigurationStep.Files, Read(11_400));
    }

    [Fact]
    public void Before_there_is_a_cluster_a_file_is_taken_each_time_that_it_was_read_anew()
    {
        ConfigurationStep? Read(long file) => core.Step(new ConfigRead(ClusterState.Empty, file, new ServerStopped(), new NoData(), 0)).Configuration?.Step;
        Assert.Equal([null, ConfigurationStep.File, null, ConfigurationStep.File], [Read(0), Read(1), Read(1), Read(2)]);
    }

    [Fact]
    public void A_standby_that_goes_on_replaying_stands_once()
    {
        ClusterState vacant = TestCluster.Vacated("b", "a", "c").State;
        var data = new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), true, false, new(1_000));
        IEnumerable<Command> Stands(long now, ulong replayed)
        {
            var server = new StandbyServer(new(1), new(1_000), new(replayed), null, false, []);
            NodeOutput output = core.Step(Look(now, server, view => view.WithState(vacant).WithData(data)));
            return output.Proposals.Select(static proposal => proposal.Command).OfType<StandForElection>();
        }

        underWay.Add(Assert.Single(Stands(5_000, 800)));
        Assert.Empty(Stands(5_050, 900));
    }

    [Fact]
    public void Others_are_told_another_address_once_PostgreSQL_listens_there()
    {
        MemberReport moved = TestCluster.Report("a") with { Host = "elsewhere", Port = 5433 };
        MemberReport Told(bool listensAsBefore) =>
            core.Step(Look(5_000, null, view => view.WithReport(moved).WithListensAsBefore(listensAsBefore))).View!.Report;
        Assert.Equal(("a", 5432), (Told(true).Host, Told(true).Port));
        Assert.Equal(("elsewhere", 5433), (Told(false).Host, Told(false).Port));
    }

    [Fact]
    public void Only_a_renewal_that_was_proposed_counts_as_one()
    {
        Proposal first = Renewal(core.Step(Look(5_000)));
        underWay.Add(first.Command);
        long due = 5_000 + cluster.State.Settings.RenewalIntervalMs;
        NodeOutput waiting = core.Step(Look(due));
        Assert.DoesNotContain(waiting.Proposals, static proposal => proposal.Command is RenewLeader);
        // Its end wakes the node; nothing is asked for in a circle until then.
        Assert.True(waiting.WakeAtMs - due > 100);
        underWay.Clear();
        Assert.Equal(first.Command, Renewal(core.Step(Look(due + 1))).Command);
    }

    /// <summary>A pause, a lost quorum and a vacancy last for hours, in which a turn every few milliseconds would cost a part of a core.</summary>
    [Fact]
    public void What_time_alone_cannot_bring_is_not_asked_for_in_a_circle()
    {
        const long soon = 100;
        cluster.Accept(new RequestHandover(HandoverKind.Switchover, null, new("b"), 5_000, "at 5"));
        cluster.Accept(new ScheduleRestart(A, 5_000, "at 5", RestartConditions.None, null, 1));
        cluster.Accept(new PatchConfig("""{"pause":true}""", 0));
        Prove(5_000);
        NodeOutput paused = core.Step(Look(5_100, null, static world => world.WithUnixNowMs(60_000)));
        Assert.True(paused.WakeAtMs - 5_100 > soon, $"{paused.WakeAtMs}");

        // The log that an agent finds at its start may say that it leads; without a quorum it renews nothing.
        var restarted = new NodeCore(A, 78, NodeMemory.Empty);
        NodeOutput alone = restarted.Step(Look(60_000, new ServerStopped(), static world => world.WithStateIsCurrent(false)));
        Assert.True(alone.WakeAtMs - 60_000 > soon, $"{alone.WakeAtMs}");
    }

    [Fact]
    public void An_election_that_nobody_can_win_yet_is_not_closed_again_and_again()
    {
        TestCluster vacant = TestCluster.Vacated("a", "b", "c");
        ExpiryTimers clock = ExpiryTimers.Empty.Observe(vacant.State, 0);
        long DueMs() => RaftLeaderDuties.NextDueMs(vacant.State, clock, 100_000, -100_000);
        long patience = 100_000 + vacant.State.Settings.TtlMs;
        Assert.Equal(patience, DueMs());
        vacant.Accept(vacant.Stand("b", 1_000));
        Assert.Equal(100_001, DueMs());
        vacant.Accept(new PatchConfig("""{"pause":true}""", 0));
        Assert.Equal(patience, DueMs());
    }

    [Fact]
    public void Report_does_not_queue_ahead_of_the_release_of_a_switchover()
    {
        Prove(5_000);
        core.Step(Look(5_050));
        cluster.Accept(new RequestHandover(HandoverKind.Switchover, null, new("b"), null, null));

        NodeOutput stopped = core.Step(Look(5_100, new ServerStopped(), static world => world
            .WithData((PresentData)world.Data with { ShutDownCleanly = true })));

        Assert.Collection(stopped.Effects.Where(static effect => effect is GiveAway or Proposal { Command: TouchMember }),
            static first => Assert.IsType<GiveAway>(first), static second => Assert.IsType<Proposal>(second));
    }

    [Fact]
    public void Leadership_is_given_away_only_after_a_proof_and_told_to_the_fence_first()
    {
        Prove(5_000);
        core.Step(Look(5_050));
        NodeOutput stopped = core.Step(Look(5_100, new ServerStopped(), static world => world
            .WithData((PresentData)world.Data with { ShutDownCleanly = true })
            .WithShutdownRequested(true)));
        ReleaseLeader release = Assert.IsType<GiveAway>(Assert.Single(stopped.Decided)).Command;
        Assert.DoesNotContain(stopped.Proposals, static proposal => proposal.Command is ReleaseLeader);

        NodeOutput proven = core.Step(new ProvenStopped(release));
        Assert.Null(Assert.IsType<TellLease>(Assert.Single(proven.Safeguards)).Lease);
        Assert.Equal(release, Assert.Single(proven.Proposals).Command);
        // There is no way back under this epoch.
        Assert.Null(core.Step(Look(5_200)).View!.Lease);
    }

    [Fact]
    public void What_may_make_the_instance_writable_is_armed_before_it_begins()
    {
        Assert.Equal(new SetArming(true), Assert.Single(core.Step(new Begins(new PromoteAction(cluster.Lease.Epoch))).Safeguards));
        Assert.Empty(core.Step(new Begins(new StopAction(false))).Safeguards);
    }

    [Fact]
    public void Nothing_that_may_write_begins_without_the_watchdog_that_is_required()
    {
        var promotion = new PromoteAction(cluster.Lease.Epoch);
        Assert.True(FencingDecisions.NeedsWatchdog(promotion, cluster.State.Settings));
        Assert.False(FencingDecisions.NeedsWatchdog(new StopAction(false), cluster.State.Settings));
        cluster.Accept(new PatchConfig("""{"pause":true}""", 0));
        Assert.False(FencingDecisions.NeedsWatchdog(promotion, cluster.State.Settings));

        NodeOutput vetoed = core.Step(new Begins(promotion) { Unprotected = "/dev/watchdog cannot be written to" });
        Assert.True(vetoed.IsVetoed);
        Assert.Empty(vetoed.Safeguards);
        Assert.False(core.State.Actions.PromotionOrdered);
        Assert.False(core.Step(new Begins(promotion)).IsVetoed);
    }

    [Fact]
    public void A_look_from_before_the_last_action_ended_neither_disarms_nor_begins_anything()
    {
        Prove(4_900);
        NodeOutput output = core.Step(Look(5_000, new ServerStopped(), static world => world.WithIsOutdated(true)));
        Assert.DoesNotContain(output.Safeguards, static first => first is SetArming);
        Assert.Empty(output.Decided);
        Assert.Equal("action.look-again", output.Decision!.Rule);
    }

    [Fact]
    public void A_lease_that_a_broken_turn_may_not_have_told_is_told_again()
    {
        Prove(5_000);
        HeldLease held = core.Step(Look(5_100)).View!.Lease!;
        Assert.DoesNotContain(core.Step(Look(5_200)).Safeguards, static first => first is TellLease);
        core.Step(new Interrupted());
        Assert.Equal(held, Assert.IsType<TellLease>(core.Step(Look(5_300)).Safeguards[0]).Lease);
    }

    [Fact]
    public void The_standby_follows_whom_it_was_pointed_to_until_that_failed()
    {
        SenderAddress sender = new("c", 5432);
        Assert.Equal(new NodeName("c"), core.UpstreamOf(cluster.State, sender));
        core.Step(new Begins(new FollowAction(new("b"))));
        Assert.Equal(new NodeName("b"), core.UpstreamOf(cluster.State, sender));
        core.Step(new Ended(new(ActionKind.Follow, false, "PostgreSQL does not answer", 1, "")));
        Assert.Equal(new NodeName("c"), core.UpstreamOf(cluster.State, sender));
    }
}
