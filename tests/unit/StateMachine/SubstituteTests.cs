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

/// <summary>The primary a and the standby c have one glibc. The standby b has another one, and more WAL than c.</summary>
public sealed class SubstituteTests
{
    private static readonly NodeName A = new("a"), B = new("b"), C = new("c");

    private static TestCluster Cluster(string mode = "on")
    {
        TestCluster cluster = TestCluster.LedWith("""{"ttl":10,"loop_wait":2,"retry_timeout":3}""", "a", "b", "c").Upgraded();
        cluster.Accept(new PatchConfig($$"""{"synchronous_mode":"{{mode}}"}""", 0));
        if (mode != "off") cluster.Accept(mode == "on" ? cluster.Sync(0, "b") : cluster.Sync(1, "b", "c"));
        Report(cluster, A, "2.31");
        Report(cluster, B, "2.36");
        Report(cluster, C, "2.31");
        return cluster;
    }

    private static void Report(TestCluster cluster, NodeName node, string? version, string library = CollationFacts.Libc) =>
        cluster.Accept(new TouchMember(node, cluster.State.Members[node].Report with
        {
            ReplicationState = node == A ? ReplicationState.None : ReplicationState.Streaming,
            ReceiveLsn = new(1000),
            Libraries = version is null ? [] : [new(library, version)],
        }));

    private static NodeName Elect(TestCluster cluster, Func<StandForElection, StandForElection>? change = null)
    {
        if (cluster.State.Vacancy is null) cluster.Expire();
        cluster.Accept(cluster.Stand("b", 2000));
        cluster.Accept((change ?? (static stand => stand))(cluster.Stand("c", 1000)));
        if (cluster.State.Vacancy is not null) cluster.Close();
        return cluster.Lease.Holder;
    }

    private static NodeView Winner(TestCluster cluster, ulong end, NodeName? upstream = null) =>
        TestCluster.Holding(TestCluster.Marked(cluster.View(C, new StandbyServer(new(1), new(end), new(end), upstream, false, []))))
            .WithReadableWal(1, end);

    [Theory]
    [InlineData("on")]
    [InlineData("quorum")]
    [InlineData("off")]
    public void Sound_standby_is_elected_with_the_wal_of_the_best_candidate(string mode)
    {
        TestCluster cluster = Cluster(mode);
        Assert.Equal(C, Takeover.Assess(cluster.State, TakeoverPurpose.AutomaticFailover).Best());
        Assert.Equal(C, Elect(cluster));
        Assert.Equal(new ElectedWal(new(new(1), new(2000)), IsPromised: true), cluster.Lease.ElectedWal);
        Assert.Equal(mode == "off" ? null : B, cluster.State.Sync.Leader);
        Assert.Equal(B, cluster.State.Events.Select(static record => record.Event).OfType<LeaderElected>().Last().WalSource);
    }

    [Theory]
    [InlineData("on")]
    [InlineData("quorum")]
    public void Substitute_takes_over_the_set_once_it_has_the_wal(string mode)
    {
        TestCluster cluster = Cluster(mode);
        Elect(cluster);
        cluster.Renew(1000);
        Decision decision = NodeDecisions.Decide(Winner(cluster, 2000));
        Assert.Equal("leader.substitute", decision.Rule);
        cluster.Accept(Assert.IsType<Propose>(Assert.Single(decision.Effects)).Command);
        Assert.Equal(C, cluster.State.Sync.Leader);
        Assert.Equal([A, B], cluster.State.Sync.Standbys.Select(static member => member.Node));

        cluster.Promote(2, 1, 2000);
        Assert.Equal(LossKind.NothingAcknowledged, LeadershipStories.Tell(cluster.State.Events)[0].Loss.Kind);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Substitute_waits_for_ttl_and_is_not_promoted_without_the_wal(bool isFlooded)
    {
        TestCluster cluster = Cluster();
        Elect(cluster);
        if (isFlooded) cluster.Flood();
        cluster.Renew(1000);
        Decision After(long ms, NodeName? upstream)
        {
            NodeView view = Winner(cluster, 1000, upstream);
            ReplicationMemory known = view.Memory.Replication with { EpochSeen = (cluster.Lease.Epoch, view.NowMs - ms) };
            return NodeDecisions.Decide((view with { Memory = view.Memory with { Replication = known } })
                .WithLastAction(new(ActionKind.Follow, true, "", view.NowMs, ActionContexts.ContextOf(view.State))));
        }
        // An earlier action, such as the bypass of restore_command, does not skip the catch-up.
        Assert.Equal(new RunAction(new FollowAction(B) { EndsTransactions = true }), Assert.Single(After(1_000, null).Effects));
        Assert.Empty(After(9_000, B).Effects);
        Assert.Equal(new RunAction(new FollowAction(null)), Assert.Single(After(11_000, B).Effects));
        Assert.Equal("leader.read-wal", After(11_000, null).Rule);
    }

    [Theory]
    [InlineData("on")]
    [InlineData("quorum")]
    public void Lost_substitute_leaves_only_the_member_with_the_commits_electable(string mode)
    {
        TestCluster cluster = Cluster(mode);
        Elect(cluster);
        cluster.Expire();
        cluster.Accept(cluster.Stand("c", 1000));
        cluster.Close();
        Assert.Null(cluster.State.Leader);
        cluster.Accept(cluster.Decline("c"));
        cluster.Accept(cluster.Stand("b", 2000));
        cluster.Close();
        Assert.Equal(B, cluster.State.Leader);
    }

    [Fact]
    public void Last_candidate_stays_one()
    {
        Assert.Equal(B, Elect(Cluster(), static stand => stand with { FailoverPriority = 0 }));
        Assert.Equal(B, Elect(Cluster(), static stand => stand with { Continuity = DataContinuity.Reverted }));

        TestCluster cluster = Cluster();
        Report(cluster, C, "2.36");
        Assert.Equal(B, Elect(cluster));

        cluster = Cluster();
        Elect(cluster);
        cluster.Renew(1000);
        cluster.Release(VacancyReason.PromotionFailed, 0, null);
        cluster.Accept(cluster.Stand("b", 2000));
        cluster.Close();
        Assert.Equal(B, cluster.State.Leader);
    }

    [Theory]
    [InlineData("a", null, CollationFacts.Libc)]
    [InlineData("b", null, CollationFacts.Libc)]
    [InlineData("b", "153.120", "ICU for locale de-u-co=phonebk")]
    public void Unchecked_library_is_no_difference(string node, string? version, string library)
    {
        TestCluster cluster = Cluster();
        Report(cluster, new(node), version, library);
        Assert.False(CollationRules.DiffersFromPrimary(cluster.State, B));
        Assert.Equal(B, Elect(cluster));
    }

    [Fact]
    public void Election_waits_longer_for_a_sound_standby_that_still_reports()
    {
        TestCluster cluster = Cluster();
        cluster.Expire();
        cluster.Accept(cluster.Stand("b", 2000));
        bool Closes(long nowMs) => RaftLeaderDuties.Decide(B, cluster.State, ExpiryTimers.Empty.Observe(cluster.State, 0), nowMs, startedMs: -60_000)
            .Any(static duty => duty.Command is CloseElection);
        Assert.False(Closes(5_000));
        Assert.True(Closes(10_000));
        cluster.Silence("c");
        Assert.True(Closes(1_000));
    }

    [Fact]
    public void Only_a_switchover_that_names_the_member_goes_to_it_and_makes_its_library_the_reference()
    {
        TestCluster cluster = Cluster("off");
        TakeoverAssessment choice = Takeover.Assess(cluster.State, TakeoverPurpose.Switchover);
        Assert.Equal((C, B), (choice.Best()!.Value, choice.Only(B).Best()!.Value));

        cluster.Release(VacancyReason.Switchover, 900, "b");
        cluster.Accept(cluster.Stand("c", 2000));
        cluster.Accept(cluster.Stand("b", 2000));
        cluster.Promote(2, 1, 2000);
        Assert.Equal([A, C], cluster.State.Members.Keys.Where(node => CollationRules.DiffersFromPrimary(cluster.State, node)));
    }
}
