using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Failsafe;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The promises of failsafe mode and what the holder makes of them.</summary>
public sealed class FailsafeTests
{
    private const long Ttl = 10_000;
    private static readonly NodeName A = new("a"), B = new("b");

    private static TestCluster Enabled(params string[] topology)
    {
        TestCluster cluster = TestCluster.LedWith("""{"failsafe_mode":true}""", "a", "b", "c");
        cluster.Accept(new SetFailsafeTopology(cluster.Lease.Epoch, 0, Members(topology)));
        return cluster;
    }

    private static ImmutableSortedDictionary<NodeName, string> Members(params string[] names) =>
        names.ToImmutableSortedDictionary(static name => new NodeName(name), static name => $"http://{name}:8008/patroni");

    private static FailsafeAnswer Ask(TestCluster cluster, Epoch epoch, VacancyId? stoodIn = null, FailsafePromise? before = null, bool writable = false) =>
        FailsafePromises.Answer(new(B, cluster.State, writable, stoodIn, before), new(A, epoch, Ttl), 1_000);

    /// <summary>"a" led alone when the topology was written, and is gone for good; "b" came back later.</summary>
    private static TestCluster Orphaned(params string[] topology)
    {
        TestCluster cluster = Enabled(topology).Upgraded();
        cluster.Expire();
        cluster.Accept(cluster.Stand("b", 1000));
        cluster.Accept(cluster.Decline("c"));
        Assert.Null(cluster.State.Leader);
        return cluster;
    }

    [Fact]
    public void Who_was_outside_of_the_topology_may_lead_when_all_of_it_was_removed_and_is_surely_stopped()
    {
        TestCluster cluster = Orphaned("a");
        cluster.Refuse(OutcomeCode.RequestConflict, new RemovePeer(A));
        Assert.Contains("--postgres-is-stopped", cluster.Last.Outcome.Reason);
        cluster.Refuse(OutcomeCode.StaleVacancy, new RemovePeer(A) { Stopped = new(1, 1) });
        cluster.Accept(new RemovePeer(A) { Stopped = cluster.Vacancy.Id });
        Assert.Equal(B, cluster.State.Leader);

        cluster = Orphaned("a", "c");
        // "a" may go on as long as "c" promises, and may come back as a member.
        cluster.Accept(new RemovePeer(A));
        Assert.Equal(2, cluster.State.FailsafeTopology.Count);
        Assert.Null(cluster.State.Leader);
        cluster.Refuse(OutcomeCode.RequestConflict, new RemovePeer(new("c")));
        cluster.Accept(new RemovePeer(new("c")) { Stopped = cluster.Vacancy.Id });
        Assert.Equal(B, cluster.State.Leader);
    }

    [Fact]
    public void A_primary_that_gave_leadership_up_is_removed_without_a_word()
    {
        TestCluster cluster = Enabled("a").Upgraded();
        cluster.Release(VacancyReason.Shutdown, 1000);
        cluster.Accept(new RemovePeer(A));
        Assert.Empty(cluster.State.FailsafeTopology);
    }

    [Fact]
    public void A_group_that_was_formed_anew_knows_no_topology()
    {
        TestCluster cluster = Orphaned("a");
        cluster.Accept(new RaiseGeneration(2, "the group was formed anew"));
        cluster.Accept(cluster.Stand("b", 1000));
        cluster.Accept(cluster.Decline("c"));
        Assert.Equal(B, cluster.State.Leader);
    }

    [Fact]
    public void A_member_promises_for_ttl_from_receipt()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        Assert.Equal(new FailsafePromise(A, cluster.Lease.Epoch, 11_000) { TtlMs = Ttl }, Ask(cluster, cluster.Lease.Epoch).Promise);
        Assert.Equal(FailsafePromises.Accepted, Ask(cluster, cluster.Lease.Epoch).Text);
        Assert.False(Ask(TestCluster.Led("a", "b", "c"), new(1, 8)).IsEnabled);
    }

    [Fact]
    public void Nobody_promises_who_writes_or_knows_of_a_later_leadership()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        Epoch epoch = cluster.Lease.Epoch;
        Assert.Equal("Running as a leader", Ask(cluster, epoch, writable: true).Text);
        Assert.Null(Ask(cluster, epoch, before: new(new("c"), new(1, 99), 5_000)).Promise);
        Assert.Null(Ask(cluster, new(1, 1)).Promise);
        cluster.Expire();
        cluster.Accept(cluster.Stand("c", 2_000));
        cluster.Accept(cluster.Stand("b", 1_000));
        Assert.Equal(new NodeName("c"), cluster.State.Leader);
        Assert.Null(Ask(cluster, epoch).Promise);
    }

    [Fact]
    public void In_a_vacancy_only_who_does_not_stand_promises()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        Epoch epoch = cluster.Lease.Epoch;
        cluster.Expire();
        Assert.NotNull(Ask(cluster, epoch).Promise);
        Assert.Null(Ask(cluster, epoch, stoodIn: cluster.Vacancy.Id).Promise);
        cluster.Accept(cluster.Stand("b", 1_000));
        Assert.Null(Ask(cluster, epoch).Promise);
    }

    [Fact]
    public void A_holder_that_gave_leadership_up_needs_no_promise_and_ends_those_given()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        FailsafePromise promise = Ask(cluster, cluster.Lease.Epoch).Promise!;
        Assert.True(promise.Binds(cluster.State, 2_000));
        cluster.Release(VacancyReason.Switchover, 1_000, "b");
        Assert.False(promise.Binds(cluster.State, 2_000));
        Assert.Null(Ask(cluster, promise.Epoch).Promise);
    }

    [Fact]
    public void Who_promised_neither_stands_nor_detaches_nor_uses_a_leadership_won_meanwhile()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        var promise = new FailsafePromise(A, cluster.Lease.Epoch, 11_000);
        cluster.Expire();
        NodeView view = View(cluster, B).WithPromise(promise).WithServer(new StandbyServer(new(1), new(1_000), new(1_000), A, true, []));
        Assert.Equal("failsafe.promised", NodeDecisions.Decide(view).Rule);
        Assert.Equal("election.detach", NodeDecisions.Decide(view.WithNowMs(11_000)).Rule);
        cluster.Accept(cluster.Stand("b", 1_000));
        cluster.Close();
        view = View(cluster, B).WithPromise(promise).WithServer(view.Server);
        Assert.Null(RoutineProposals.Renewal(view, RoutineMemory.Empty));
        Assert.NotNull(RoutineProposals.Renewal(view.WithNowMs(11_000), RoutineMemory.Empty));
    }

    [Fact]
    public void The_raft_leader_does_not_expire_a_lease_that_it_promised_to_leave_alone()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        ExpiryTimers clock = ExpiryTimers.Empty.Observe(cluster.State, 0);
        var promise = new FailsafePromise(A, cluster.Lease.Epoch, 15_000);
        static bool Expires(ImmutableArray<RaftLeaderDuty> decisions) => decisions.Any(static d => d.Command is ExpireLeader);
        Assert.True(Expires(RaftLeaderDuties.Decide(B, cluster.State, clock, 10_000, 0)));
        Assert.False(Expires(RaftLeaderDuties.Decide(B, cluster.State, clock, 10_000, 0, promise)));
        Assert.Equal(15_000, RaftLeaderDuties.NextDueMs(cluster.State, clock, 10_000, 0, promise));
        Assert.True(Expires(RaftLeaderDuties.Decide(B, cluster.State, clock, 15_000, 0, promise)));
        Assert.True(Expires(RaftLeaderDuties.Decide(B, cluster.State, clock, 10_000, 0, promise with { Epoch = new(1, 1) })));
    }

    /// <summary>The quorum is back, and the holder, filled up by promises, leads the Raft group before its renewal is in the log.</summary>
    [Fact]
    public void The_holder_does_not_expire_its_own_lease_while_that_is_proven_and_renews_it_at_once()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        ExpiryTimers clock = ExpiryTimers.Empty.Observe(cluster.State, 0);
        HeldLease held = new(cluster.Lease.Epoch, 15_000, false);
        bool Expires(long nowMs, HeldLease? lease) =>
            RaftLeaderDuties.Decide(A, cluster.State, clock, nowMs, 0, held: lease).Any(static d => d.Command is ExpireLeader);
        Assert.False(Expires(held.FenceStartMs - 1, held));
        Assert.True(Expires(held.FenceStartMs, held));
        Assert.True(Expires(held.FenceStartMs - 1, held with { Epoch = new(1, 1) }));
        Assert.Equal(held.FenceStartMs, RaftLeaderDuties.NextDueMs(cluster.State, clock, 10_000, 0, held: held));

        cluster.Accept(new PatchConfig("""{"ttl":15,"loop_wait":3,"retry_timeout":1.5}""", 0));
        cluster.Accept(RoutineProposals.Renewal(View(cluster, A), RoutineMemory.Empty)!);
        long retry = cluster.State.Settings.RetryTimeoutMs;
        RoutineMemory memory = RoutineMemory.Empty with { ProposedEpoch = cluster.Lease.Epoch, RenewedAtMs = 10_000 };
        NodeView view = View(cluster, A).WithRenewedEpoch(cluster.Lease.Epoch).WithLeaseAtMs(9_000);
        Assert.Null(RoutineProposals.Renewal(view.WithNowMs(10_000 + retry), memory));
        Assert.NotNull(RoutineProposals.Renewal(view.WithNowMs(10_001 + retry), memory));
        Assert.Null(RoutineProposals.Renewal(view.WithNowMs(10_001 + retry).WithLeaseAtMs(10_005), memory));
    }

    [Fact]
    public void The_holder_asks_everybody_who_may_be_able_to_win()
    {
        TestCluster cluster = Enabled("a", "b");
        NodeView view = Holder(cluster);
        FailsafeRound round = FailsafeRules.Round(view, FailsafeMemory.Empty)!;
        Assert.Equal([B], round.Members.Select(static member => member.Name));
        Assert.Equal([new("c")], round.Others.Select(static member => member.Name));

        // The change that lets c win may be in the log already.
        FailsafeMemory memory = FailsafeMemory.Empty.Propose(new(cluster.Lease.Epoch, cluster.State.FailsafeVersion, Members("a", "c")));
        Assert.Equal([B, new("c")], FailsafeRules.Round(view, memory)!.Members.Select(static member => member.Name));
        // And so may the one that lets everybody win.
        memory = memory.Propose(new(cluster.Lease.Epoch, cluster.State.FailsafeVersion, Members()));
        Assert.Null(FailsafeRules.Round(view, memory));
        // A proposal that names an older version can no longer be accepted.
        memory = FailsafeMemory.Empty.Propose(new(cluster.Lease.Epoch, cluster.State.FailsafeVersion - 1, Members()));
        Assert.NotNull(FailsafeRules.Round(view, memory));
    }

    [Fact]
    public void The_holder_asks_in_the_second_half_of_its_lease_and_then_every_loop_wait()
    {
        NodeView view = Holder(Enabled("a", "b", "c"));
        Assert.Null(FailsafeRules.Round(view.WithNowMs(1_000), FailsafeMemory.Empty));
        Assert.Null(FailsafeRules.Round(view.WithNowMs(9_600), FailsafeMemory.Empty));
        NodeView extended = view.WithLease(view.Lease! with { ByPromises = true, DeadlineMs = 20_000 });
        Assert.Null(FailsafeRules.Round(extended, FailsafeMemory.Empty with { AskedAtMs = 4_001 }));
        Assert.NotNull(FailsafeRules.Round(extended, FailsafeMemory.Empty with { AskedAtMs = 4_000 }));
    }

    [Theory]
    [InlineData("off")]
    [InlineData("not-current")]
    [InlineData("restarted")]
    [InlineData("given-up")]
    [InlineData("no-topology")]
    public void The_holder_does_not_ask_without_ground(string why)
    {
        TestCluster cluster = why switch
        {
            "off" => TestCluster.Led("a", "b", "c"),
            "no-topology" => TestCluster.LedWith("""{"failsafe_mode":true}""", "a", "b", "c"),
            _ => Enabled("a", "b", "c"),
        };
        NodeView view = Holder(cluster);
        view = why switch
        {
            "not-current" => view.WithStateIsCurrent(false),
            "restarted" => view.WithRenewedEpoch(default),
            "given-up" => view.WithReleased(new(cluster.Lease.Epoch, A, VacancyReason.Shutdown, "", default, null)),
            _ => view,
        };
        Assert.Null(FailsafeRules.Round(view, FailsafeMemory.Empty));
    }

    [Fact]
    public void The_holder_records_who_reports()
    {
        TestCluster cluster = TestCluster.LedWith("""{"failsafe_mode":true}""", "a", "b", "c");
        cluster.Silence("c");
        SetFailsafeTopology topology = FailsafeRules.Topology(Holder(cluster))!;
        Assert.Equal([A, B], topology.Topology.Keys);
        cluster.Accept(topology);
        Assert.Null(FailsafeRules.Topology(Holder(cluster)));
        cluster.Accept(new PatchConfig("""{"failsafe_mode":false}""", 0));
        Assert.Empty(FailsafeRules.Topology(Holder(cluster))!.Topology);
    }

    [Fact]
    public void Promises_carry_the_deadline_from_the_clock_before_the_question_and_revive_nothing()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        CommandId id = cluster.NextId(1);
        var renewal = new RenewLeader(cluster.Lease.Epoch, A, Ttl, false, default, []);
        LeaseKeeper keeper = LeaseKeeper.Empty.Capture(id, 1_000, renewal);
        cluster.Do(id, renewal);
        keeper = keeper.Observe(A, cluster.State);
        Assert.Equal(10_750, keeper.Held!.DeadlineMs);
        Assert.Equal(keeper, keeper.Extend(cluster.Lease.Epoch, 6_000, Ttl, 10_500));
        LeaseKeeper extended = keeper.Extend(cluster.Lease.Epoch, 6_000, Ttl, 6_100);
        Assert.Equal(15_750, extended.Held!.DeadlineMs);
        Assert.True(extended.Held.ByPromises);
        Assert.Equal(keeper.Held, keeper.Extend(new(1, 1), 6_000, Ttl, 6_100).Held);
        Assert.Null(LeaseKeeper.Empty.Restore(keeper.Held).Extend(cluster.Lease.Epoch, 6_000, Ttl, 6_100).Held is { ByPromises: true } ? "extended" : null);
        cluster.Expire();
        Assert.Null(extended.Observe(A, cluster.State).Held);
    }

    /// <summary>Found by the simulation: the quorum came back during a round, and the holder recorded a member that nobody had asked.</summary>
    [Fact]
    public void Promises_count_only_while_everybody_who_may_win_is_among_those_who_gave_them()
    {
        TestCluster cluster = Enabled("a", "b");
        FailsafeRound round = FailsafeRules.Round(Holder(cluster), FailsafeMemory.Empty)!;
        Assert.True(FailsafeRules.Covers(round, A, cluster.State, FailsafeMemory.Empty));
        SetFailsafeTopology wider = FailsafeRules.Topology(Holder(cluster))!;
        Assert.Contains(new NodeName("c"), wider.Topology.Keys);
        Assert.False(FailsafeRules.Covers(round, A, cluster.State, FailsafeMemory.Empty.Propose(wider)));
        NodeView carried = Holder(cluster);
        Assert.Null(FailsafeRules.Topology(carried.WithLease(carried.Lease! with { ByPromises = true })));
        cluster.Accept(wider);
        Assert.False(FailsafeRules.Covers(round, A, cluster.State, FailsafeMemory.Empty));
    }

    /// <summary>Whoever sends a question, with whatever it says: it cannot keep the cluster from electing for longer than a lease lasts anyway.</summary>
    [Fact]
    public void A_promise_is_never_longer_than_the_ttl_in_force()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        long ttl = Math.Max(cluster.State.Settings.TtlMs, cluster.Lease.TtlMs);
        FailsafeAnswer Answer(long ms) => FailsafePromises.Answer(new(B, cluster.State, false, null, null), new(A, cluster.Lease.Epoch, ms), 1_000);
        Assert.Equal(1_000 + ttl, Answer(ttl).Promise!.UntilMs);
        foreach (long ms in (long[])[ttl + 1, 86_400_000, long.MaxValue, 0, -1, long.MinValue])
        {
            Assert.Null(Answer(ms).Promise);
            Assert.True(Answer(ms).IsEnabled);
        }
        // A longer one is in force with the configuration, a shorter one with the renewal that has it.
        cluster.Accept(new PatchConfig($$"""{"ttl":{{(ttl / 1000) + 60}}}""", 0));
        Assert.NotNull(Answer(ttl + 60_000).Promise);
        cluster.Accept(new PatchConfig($$"""{"ttl":{{(ttl / 1000) - 2}}}""", 0));
        Assert.NotNull(Answer(ttl).Promise);
    }

    [Fact]
    public void The_holder_asks_for_what_it_renewed_with_last_so_that_a_member_that_heard_of_no_longer_ttl_can_promise()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        NodeView member = View(cluster, B);
        cluster.Accept(new PatchConfig("""{"ttl":3600}""", 0));
        FailsafeQuestion question = FailsafeRules.Round(Holder(cluster), FailsafeMemory.Empty)!.Question;
        Assert.Equal(cluster.Lease.TtlMs, question.TtlMs);
        Assert.NotNull(FailsafePromises.Answer(new(B, member.State, false, null, null), question, 1_000).Promise);
        // The next round comes before the end of what such a promise gives.
        Assert.True(
            FailsafeRules.RoundDueMs(Holder(cluster).WithLease(new(cluster.Lease.Epoch, 9_750, false) { ByPromises = true }),
                FailsafeMemory.Empty with { AskedAtMs = 1_000 })
            < 1_000 + LeaseTimings.UsableMs(cluster.Lease.TtlMs));
    }

    [Fact]
    public void What_an_earlier_life_promised_is_bounded_by_its_ttl_from_the_start()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        var day = new FailsafePromise(A, cluster.Lease.Epoch, 86_400_000);
        Assert.Equal(5_000 + FailsafePromises.LongestMs(cluster.State), day.Restored(5_000, cluster.State).UntilMs);
        Assert.Equal(5_000 + Ttl, (day with { TtlMs = Ttl }).Restored(5_000, cluster.State).UntilMs);
        FailsafePromise rest = new(A, cluster.Lease.Epoch, 6_000) { TtlMs = Ttl };
        Assert.Equal(rest, rest.Restored(5_000, cluster.State));
        // A ttl that was made shorter since does not shorten what the primary counts on.
        cluster.Accept(new PatchConfig("""{"ttl":8,"loop_wait":1,"retry_timeout":3}""", 0));
        cluster.Expire();
        Assert.Equal(14_000, (rest with { UntilMs = 14_000 }).Restored(5_000, cluster.State).UntilMs);
    }

    [Fact]
    public void While_an_operator_asks_for_a_failover_nobody_promises_anew_and_the_candidate_stands_when_the_promise_is_over()
    {
        TestCluster cluster = Enabled("a", "b", "c");
        Epoch epoch = cluster.Lease.Epoch;
        FailsafePromise given = Ask(cluster, epoch).Promise!;
        cluster.Accept(new RequestHandover(HandoverKind.Failover, null, B, null, null));
        Assert.Null(Ask(cluster, epoch, before: given).Promise);
        Assert.Contains("failover to b", Ask(cluster, epoch, before: given).Text);

        // The Raft leader neither ends the lease before the promise is over, nor closes without the candidate, whom the same promise binds.
        ExpiryTimers clock = ExpiryTimers.Empty.Observe(cluster.State, 0);
        static bool Does<T>(ImmutableArray<RaftLeaderDuty> decisions) => decisions.Any(static d => d.Command is T);
        Assert.False(Does<ExpireLeader>(RaftLeaderDuties.Decide(new("c"), cluster.State, clock, 10_999, 0, given)));
        Assert.True(Does<ExpireLeader>(RaftLeaderDuties.Decide(new("c"), cluster.State, clock, given.UntilMs, 0, given)));
        cluster.Expire();
        Assert.Equal(B, cluster.Vacancy.Candidate);
        clock = clock.Observe(cluster.State, 3_000);
        long started = -100_000;
        Assert.False(Does<CloseElection>(RaftLeaderDuties.Decide(new("c"), cluster.State, clock, given.UntilMs, started, given)));
        Assert.True(RaftLeaderDuties.NextDueMs(cluster.State, clock, 10_000, started, given) > given.UntilMs);
        Assert.True(Does<CloseElection>(RaftLeaderDuties.Decide(new("c"), cluster.State, clock, given.UntilMs + 5_000, started, given)));
        NodeView view = View(cluster, B).WithPromise(given).WithServer(new StandbyServer(new(1), new(1_000), new(1_000), null, false, []));
        Assert.Equal("failsafe.promised", NodeDecisions.Decide(view).Rule);
        Assert.Equal("election.stand", NodeDecisions.Decide(view.WithNowMs(given.UntilMs).WithPromise(null)).Rule);
    }

    private static NodeView Holder(TestCluster cluster) => View(cluster, A)
        .WithNowMs(6_000)
        .WithLease(new(cluster.Lease.Epoch, 9_750, false))
        .WithRenewedEpoch(cluster.Lease.Epoch)
        .WithServer(new PrimaryServer(new(1), new(1_000), new(1), new(500), []))
        .WithMayBeWritable(true);

    private static NodeView View(TestCluster cluster, NodeName self) => cluster.View(self).WithNowMs(2_000);
}
