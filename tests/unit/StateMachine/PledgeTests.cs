using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Failover that does not wait for the lease: what the log counts, and when a standby disconnects.</summary>
public sealed class PledgeTests
{
    private static readonly NodeName A = new("a"), B = new("b"), C = new("c");
    private readonly TestCluster cluster = Cluster("""{"synchronous_mode":"quorum","synchronous_fast_failover":true}""");

    /// <summary>a leads, and b and c are its synchronous standbys.</summary>
    private static TestCluster Cluster(string configuration, int quorum = 1)
    {
        TestCluster cluster = TestCluster.LedWith("{}", "a", "b", "c");
        foreach (string name in (string[])["a", "b", "c"])
            cluster.Accept(
                new TouchMember(new(name),
                    TestCluster.Report(name) with { FeatureLevel = FeatureLevels.SupportedFeatureLevel, ReplicationState = "streaming" }));
        cluster.Accept(new RaiseFeatureLevel(FeatureLevels.PledgesLevel));
        cluster.Accept(new PatchConfig(configuration, 0));
        cluster.Accept(cluster.Sync(quorum, "b", "c"));
        return cluster;
    }

    private static PledgeDetached Pledge(TestCluster cluster, string name, bool isWithdrawn = false) =>
        new(cluster.Lease.Epoch, new(name), TestCluster.Data(name), cluster.Lease.LastSignIndex, isWithdrawn);

    [Fact]
    public void An_election_opens_when_one_standby_more_has_disconnected_than_an_election_needs_to_hear()
    {
        cluster.Accept(Pledge(cluster, "b"));
        Assert.Equal(new StandbyPledged(B, A, cluster.Lease.Epoch, 1, 2), Assert.Single(cluster.Last.Events).Event);
        cluster.Accept(Pledge(cluster, "b"));
        Assert.Equal(A, cluster.State.Leader);

        cluster.Accept(Pledge(cluster, "c"));
        Assert.Equal((VacancyReason.StandbysDetached, A), (cluster.Vacancy.Reason, cluster.Vacancy.FormerHolder));
        Assert.False(cluster.Vacancy.IsReleased);
        cluster.Accept(cluster.Stand("b", 1000));
        cluster.Accept(cluster.Stand("c", 1100));
        Assert.Equal(C, cluster.State.Leader);
    }

    [Fact]
    public void The_time_without_a_primary_is_counted_from_its_last_sign_and_not_from_the_pledges()
    {
        cluster.Renew(0);
        cluster.ClockMs += 700;
        foreach (string name in (string[])["b", "c"]) cluster.Accept(Pledge(cluster, name));
        foreach (string name in (string[])["b", "c"]) cluster.Accept(cluster.Stand(name, 1000));
        cluster.Promote(2, 1, 1000);
        Assert.InRange(LeadershipStories.Tell(cluster.State.Events)[0].Phases.WithoutPrimaryMs!.Value, 700, 800);
    }

    [Fact]
    public void The_set_does_not_change_between_a_pledge_and_the_next_sign_of_life()
    {
        cluster.Accept(Pledge(cluster, "b"));
        cluster.Refuse(OutcomeCode.RequestConflict, cluster.Sync(0, "c"));
        cluster.Refuse(OutcomeCode.RequestConflict, cluster.Sync(0));
        cluster.Renew(2000);
        Assert.Equal(new PledgesWithdrawn(A, cluster.Lease.Epoch), Assert.Single(cluster.Last.Events).Event);
        cluster.Accept(cluster.Sync(0, "c"));
    }

    [Fact]
    public void A_pledge_that_comes_after_a_sign_of_life_does_not_count()
    {
        PledgeDetached late = Pledge(cluster, "c");
        cluster.Accept(Pledge(cluster, "b"));
        cluster.Accept(Pledge(cluster, "b", true));
        Assert.Null(cluster.Lease.Pledges);
        cluster.Refuse(OutcomeCode.LeaseRenewed, late);
        late = Pledge(cluster, "c");
        cluster.Renew(2000);
        cluster.Refuse(OutcomeCode.LeaseRenewed, late);
    }

    [Fact]
    public void A_pledge_of_an_earlier_life_of_the_agent_or_of_other_data_does_not_count()
    {
        cluster.Refuse(OutcomeCode.LeaseRenewed, cluster.NextId(2), Pledge(cluster, "b"));
        cluster.Refuse(OutcomeCode.NotReady, Pledge(cluster, "b") with { Incarnation = new(9) });
        cluster.Refuse(OutcomeCode.NotReady, Pledge(cluster, "a"));
    }

    [Theory]
    [InlineData("""{"synchronous_fast_failover":null}""")]
    [InlineData("""{"synchronous_mode":null}""")]
    [InlineData("""{"pause":true}""")]
    public void Nobody_pledges_where_a_failover_is_not_to_be_had(string patch)
    {
        cluster.Accept(Pledge(cluster, "b"));
        cluster.Accept(new PatchConfig(patch, 0));
        cluster.Refuse(OutcomeCode.RequestConflict, Pledge(cluster, "c"));
    }

    [Fact]
    public void A_lease_without_end_is_left_to_people()
    {
        cluster.Renew(2000, unbounded: true);
        cluster.Refuse(OutcomeCode.RequestConflict, Pledge(cluster, "b"));
    }

    [Fact]
    public void A_set_without_standbys_cannot_be_pledged_away()
    {
        cluster.Accept(cluster.Sync(0));
        cluster.Refuse(OutcomeCode.NotReady, Pledge(cluster, "b"));
    }

    [Fact]
    public void Without_synchronous_mode_the_setting_says_that_it_has_no_effect()
    {
        Assert.Contains(DynamicConfiguration.ReadAccepted("""{"synchronous_fast_failover":true}""").Notices,
            static notice => notice.StartsWith("synchronous_fast_failover has no effect", StringComparison.Ordinal));
        Assert.Empty(DynamicConfiguration.ReadAccepted("""{"synchronous_fast_failover":true,"synchronous_mode":true}""").Notices);
    }

    /// <summary>The view of b, whose primary did what <paramref name="kind"/> says to connections for <paramref name="forMs"/>.</summary>
    private NodeView Standby(ContactKind kind, long forMs, bool streams = false, bool isDetached = false) =>
        TestCluster.Marked(cluster.View(B, new StandbyServer(new(1), new(1000), new(1000), isDetached ? null : A, streams, [])))
            .WithHasReported(true)
            .WithIsDetached(isDetached)
            .WithLeaseAtMs(80_000)
            .WithContact(new(A, kind, 99_990 - forMs, 99_990, 3))
            .WithReport(cluster.State.Members[B].Report);

    [Theory]
    [InlineData(ContactKind.Refused, 400, false, "pledge.detach")]
    [InlineData(ContactKind.Refused, 200, false, "pledge.watch")]
    // PostgreSQL lives, and its agent starts again.
    [InlineData(ContactKind.Refused, 400, true, "pledge.watch")]
    [InlineData(ContactKind.Unreachable, 1_500, true, "pledge.watch")]
    [InlineData(ContactKind.Unreachable, 2_500, true, "pledge.detach")]
    // Its processes are stopped: the kernel takes the connection.
    [InlineData(ContactKind.Accepted, 4_000, false, "follow.not-streaming")]
    public void Only_a_primary_that_is_gone_on_both_ways_is_left(ContactKind kind, long forMs, bool streams, string rule) =>
        Assert.Equal(rule, NodeDecisions.Decide(Standby(kind, forMs, streams)).Rule);

    [Fact]
    public void A_primary_that_renews_is_not_gone_though_it_is_not_reached_from_here() =>
        Assert.Equal("pledge.watch", NodeDecisions.Decide(Standby(ContactKind.Unreachable, 4_000).WithLeaseAtMs(99_000)).Rule);

    /// <summary>With Patroni's usual loop_wait of 10 s a host that is cut off would else be missed after that time only.</summary>
    [Fact]
    public void Where_a_failover_need_not_wait_for_the_lease_it_is_renewed_every_second_and_missed_when_that_stops()
    {
        const string Usual = """{"ttl":30,"loop_wait":10,"retry_timeout":10""";
        Assert.Equal(9_100, DynamicConfiguration.ReadAccepted(Usual + ""","synchronous_mode":true}""").RenewalIntervalMs);
        DynamicConfiguration fast = DynamicConfiguration.ReadAccepted(Usual + ""","synchronous_mode":true,"synchronous_fast_failover":true}""");
        Assert.Equal(1_000, fast.RenewalIntervalMs);
        Assert.Empty(fast.Notices);

        cluster.Accept(new PatchConfig(Usual + "}", 0));
        Assert.Equal("pledge.watch", NodeDecisions.Decide(Standby(ContactKind.Unreachable, 2_100, streams: true).WithLeaseAtMs(98_100)).Rule);
        Assert.Equal("pledge.detach", NodeDecisions.Decide(Standby(ContactKind.Unreachable, 2_100, streams: true).WithLeaseAtMs(97_900)).Rule);
    }

    /// <summary>It was lost together with the Raft leader, and the next one commits what it had proposed.</summary>
    [Theory]
    [InlineData(ContactKind.Unreachable)]
    [InlineData(ContactKind.Refused)]
    public void One_renewal_that_comes_late_does_not_keep_a_lost_primary(ContactKind kind)
    {
        Assert.Equal("pledge.watch", NodeDecisions.Decide(Standby(kind, 3_000).WithLeaseAtMs(99_000)).Rule);
        Assert.Equal("pledge.detach", NodeDecisions.Decide(Standby(kind, 4_500).WithLeaseAtMs(97_500)).Rule);
    }

    [Fact]
    public void A_standby_says_that_it_has_disconnected_when_that_is_proven_and_takes_it_back_before_it_follows_again()
    {
        Decision given = NodeDecisions.Decide(Standby(ContactKind.Refused, 400, isDetached: true));
        PledgeDetached pledge = Pledge(cluster, "b");
        Assert.Equal(pledge, Assert.IsType<Propose>(Assert.Single(given.Effects)).Command);

        // On its way, or in the log: either may count.
        NodeView back = Standby(ContactKind.Accepted, 100, isDetached: true).WithPledged((pledge.Epoch, pledge.LastSignIndex));
        Assert.Equal(pledge with { IsWithdrawn = true }, Assert.IsType<Propose>(Assert.Single(NodeDecisions.Decide(back).Effects)).Command);
        cluster.Accept(pledge);
        Assert.Equal("pledge.given", NodeDecisions.Decide(Standby(ContactKind.Refused, 900, isDetached: true)).Rule);
        Assert.Equal("pledge.withdraw", NodeDecisions.Decide(Standby(ContactKind.Accepted, 100, isDetached: true).WithRequest(NodeRequest.Restart)).Rule);
        cluster.Accept(pledge with { IsWithdrawn = true });
        Assert.Equal("follow.repoint", NodeDecisions.Decide(back.WithState(cluster.State)).Rule);
        Assert.Equal("pledge.report-first", NodeDecisions.Decide(back.WithState(cluster.State).WithHasReported(false)).Rule);
    }

    /// <summary>A host that is cut off may have led the Raft group too. Silence that began before the next Raft leader was elected counts.</summary>
    [Fact]
    public void The_primary_is_reached_also_while_nobody_leads_the_group()
    {
        NodeOutput turn = new NodeCore(B, 1, NodeMemory.Empty).Step(Standby(ContactKind.Accepted, 0).WithNowMs(10_000).WithStateIsCurrent(false)
            .Seen(TestCluster.PeerOf("b"), ExpiryTimers.Empty.Observe(cluster.State, 1_000), 10_000));
        Assert.Equal(A, turn.Reaches);
    }

    [Fact]
    public void The_core_tries_to_reach_the_primary_and_remembers_what_it_pledged()
    {
        var core = new NodeCore(B, 1, NodeMemory.Empty);
        NodeOutput Turn(long now, params Contact[] contacts) => core.Step(Standby(ContactKind.Accepted, 0).WithNowMs(now).WithContacts([.. contacts])
            .Seen(TestCluster.PeerOf("b"), ExpiryTimers.Empty.Observe(cluster.State, 1_000), now));
        Assert.Equal(A, Turn(10_000).Reaches);
        Assert.Null(Turn(10_100).Reaches);
        Contact refused = new(A, ContactKind.Refused, 10_000, 10_001);
        Assert.Equal(("pledge.watch", (NodeName?)A), (Turn(10_110, refused).Decision!.Rule, core.State.Pledges.Contact.Node));
        NodeOutput gone = Turn(10_400, refused with { BeganMs = 10_350, EndedMs = 10_351 });
        FollowAction detach = Assert.IsType<FollowAction>(Assert.IsType<RunAction>(Assert.Single(gone.Decided)).Action);
        Assert.Null(detach.Upstream);
        core.Step(new Begins(detach));
        core.Step(new Ended(new(ActionKind.Follow, true, "", 10_450, "")));
        Assert.Contains(Turn(10_500).Proposals, static proposal => proposal.Command is PledgeDetached { IsWithdrawn: false });
        Assert.Equal((cluster.Lease.Epoch, cluster.Lease.LastSignIndex), core.State.Pledges.Pledged);
    }

    /// <summary>Where replay is paused, say. What still arrives there could be acknowledged, and who wins by its stand would not have it.</summary>
    [Fact]
    public void Who_cannot_disconnect_from_a_primary_whose_lease_may_run_does_not_stand()
    {
        cluster.Accept(Pledge(cluster, "b"));
        cluster.Accept(Pledge(cluster, "c"));
        NodeView attached = Standby(ContactKind.Accepted, 0, streams: true).WithVacancyAtMs(99_000);
        Assert.Equal("election.detach", NodeDecisions.Decide(attached).Rule);
        NodeView Failed(long endedMs) => attached
            .WithLastAction(new(ActionKind.Follow, false, "the WAL receiver goes on", endedMs, ActionContexts.ContextOf(cluster.State)));
        Assert.Equal("pledge.detach-failed", NodeDecisions.Decide(Failed(99_900)).Rule);
        Assert.Equal("election.detach", NodeDecisions.Decide(Failed(99_900 - cluster.State.Settings.LoopWaitMs)).Rule);
        // It writes no more then.
        Assert.Equal("election.stand", NodeDecisions.Decide(Failed(99_900).WithNowMs(99_000 + cluster.Vacancy.Former!.TtlMs)).Rule);
    }

    /// <summary>PostgreSQL is looked at once a second: the last WAL of a host that was cut off is seen when the silence has begun.</summary>
    [Theory]
    [InlineData(0, "pledge.detach")]
    // The way to its ports is blocked, and its replication is not.
    [InlineData(50, "pledge.watch")]
    public void Wal_that_is_seen_late_does_not_keep_a_lost_primary(int wal, string rule)
    {
        var core = new NodeCore(B, 1, NodeMemory.Empty);
        ulong end = 1000;
        NodeOutput Turn(long now, params Contact[] contacts) =>
            core.Step(Standby(ContactKind.Accepted, 0).WithNowMs(now).WithServer(new StandbyServer(new(1), new(end), new(end), A, true, []))
                .WithContacts([.. contacts])
            .Seen(TestCluster.PeerOf("b"), ExpiryTimers.Empty.Observe(cluster.State, 1_000), now));
        Turn(10_000);
        end = 2000;
        Turn(11_500, new Contact(A, ContactKind.Unreachable, 10_400, 11_400));
        for (long now = 11_600; now < 12_600; now += 100)
        {
            end += (ulong)wal;
            Turn(now);
        }
        Assert.Equal(rule, Turn(12_650, new Contact(A, ContactKind.Unreachable, 11_500, 12_600)).Decision!.Rule);
    }

    [Fact]
    public void Attempts_with_a_gap_between_them_are_no_silence()
    {
        ImmutableArray<Contact> Refused(long atMs) => [new(A, ContactKind.Refused, atMs, atMs + 1)];
        PrimaryContact contact = PrimaryContact.None.Observe(Refused(1_000)).Observe(Refused(1_200));
        Assert.Equal((1_000, 2), (contact.SinceMs, contact.Count));
        Assert.Equal((9_000, 1), (contact.Observe(Refused(9_000)).SinceMs, contact.Observe(Refused(9_000)).Count));
    }

    /// <summary>A primary that refuses its agent goes on serving (safety, G15), unless others may be elected before its lease ends.</summary>
    [Fact]
    public void A_primary_that_does_not_answer_is_offered_where_a_failover_waits_for_its_lease()
    {
        NodeView refusing = Standby(ContactKind.Accepted, 0)
            .WithSelf(A)
            .WithServer(new ServerRefusing(PostgresRole.Primary, "28000", "no pg_hba.conf entry", 0))
            .WithLease(new(cluster.Lease.Epoch, 110_000, false));
        Assert.True(PledgeRules.IsSilenced(refusing));
        Assert.True(PledgeRules.IsSilenced(refusing.WithLeaseAtMs(refusing.NowMs - 1_900)));
        Assert.False(PledgeRules.IsSilenced(refusing.WithLeaseAtMs(refusing.NowMs - 1_200)));
        Assert.False(PledgeRules.IsSilenced(refusing.WithLease(refusing.Lease! with { Unbounded = true })));
        cluster.Accept(new PatchConfig("""{"synchronous_mode":null}""", 0));
        cluster.Accept(new SetSyncState(cluster.Lease.Epoch, cluster.State.Sync.Version, null, [], 0));
        Assert.False(PledgeRules.IsSilenced(refusing.WithState(cluster.State)));
    }

    [Theory]
    [InlineData(1_000, 60_000, false)]
    [InlineData(1_900, 60_000, true)]
    [InlineData(9_000, 600, false)]
    [InlineData(9_000, 1_900, true)]
    public void A_primary_without_renewals_is_offered_only_while_it_reaches_a_synchronous_standby(long renewedAgoMs, long reachedAgoMs, bool isSilenced)
    {
        const long Now = 100_000;
        var server = new PrimaryServer(new(1), new(1000), new(1), new(900), []) { Standbys = [new("b", true, new(1000), new(1000), new(1000))] };
        NodeView view = TestCluster.Holding(cluster.View(A, server).WithNowMs(Now).WithLeaseAtMs(Now - renewedAgoMs));
        var pulse = new StandbyPulse(new(1000), Now, false, 0) { ReachedMs = Now - reachedAgoMs, TriedMs = Now - reachedAgoMs };
        view = view.WithNames(new("ANY 1 (\"b\",\"c\")", true)).WithSync(view.Memory.Sync with { Pulses = view.Memory.Sync.Pulses.Add(B, pulse) });
        Assert.Equal(isSilenced, PledgeRules.IsSilenced(view));
        Assert.Equal(renewedAgoMs > 1_000, PledgeRules.Doubted(view) == B);
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("\"b\"", true)]
    [InlineData("\"c\"", false)]
    [InlineData("2 (\"b\",\"c\")", false)]
    [InlineData("ANY 1 (\"b\",\"c\")", true)]
    [InlineData("\"__patroni_strict_sync_replica_placeholder__\"", false)]
    public void A_primary_is_offered_while_as_many_standbys_are_connected_as_commits_wait_for(string names, bool expected)
    {
        var server = new PrimaryServer(new(1), new(1000), new(1), new(900), [])
        { Standbys = [new("b", true, new(1000), new(1000), new(1000)), new("c", false, new(1000), new(1000), new(1000))] };
        Assert.Equal(expected, PledgeRules.CanAcknowledge(new(names, true), server));
    }

    [Fact]
    public void Extended_lease_allows_no_fast_failover()
    {
        var extension = new RenewLeader(cluster.Lease.Epoch, A, 310_000, false, new(1000), cluster.Lease.Slots);
        cluster.Accept(extension with { LastRenewalIndex = cluster.Lease.LastRenewalIndex });
        Assert.Equal("follow.not-streaming", NodeDecisions.Decide(Standby(ContactKind.Refused, 4_000)).Rule);
        // An older agent may still send the command, and older agents accept it.
        cluster.Accept(Pledge(cluster, "b"));

        cluster.Accept(new RaiseFeatureLevel(FeatureLevels.ExtendedLeaseLevel));
        cluster.Refuse(OutcomeCode.RequestConflict, Pledge(cluster, "c"));

        cluster.Renew(1000);
        cluster.Accept(Pledge(cluster, "c"));
    }
}
