using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Elections;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>A standby that cannot be queried answers an election from its WAL files.</summary>
public sealed class FileAnswerTests
{
    private const long NowMs = 1_000_000;
    private static readonly NodeName B = new("b"), C = new("c");
    private static readonly RecoveryView Idle = new() { IsIdle = true, End = new(new(1), new(1000), []) };

    private static readonly Dictionary<string, ServerView> Servers = new()
    {
        ["locked"] = new ServerUnresponsive(NowMs) { LockedBy = 7, Recovery = Idle },
        ["hung"] = new ServerUnresponsive(1) { Recovery = Idle },
        ["refusing"] = new ServerRefusing(PostgresRole.Replica, "28P01", "wrong password", 1) { Recovery = Idle },
        ["slow"] = new ServerUnresponsive(NowMs - 1_000) { Recovery = Idle },
        ["replaying"] = new ServerUnresponsive(1),
        ["interrupted"] = new ServerRefusing(PostgresRole.Replica, "", "connection reset", NowMs - 1_000) { Recovery = Idle },
    };

    private static TestCluster Vacant(bool isUpgraded = true)
    {
        TestCluster cluster = TestCluster.LedWith("""{"synchronous_mode":"quorum"}""", "a", "b", "c");
        if (isUpgraded) cluster = cluster.Upgraded();
        cluster.Accept(cluster.Sync(1, "b", "c"));
        cluster.Expire();
        return cluster;
    }

    private static NodeView View(TestCluster cluster, string server) => cluster.View(B, Servers[server]).WithNowMs(NowMs);

    private static Effect? EffectOf(NodeView view) => NodeDecisions.Decide(view).Effects.SingleOrDefault();

    private static Command Proposed(NodeView view) => Assert.IsType<Propose>(EffectOf(view)).Command;

    [Theory]
    [InlineData("locked")]
    [InlineData("hung")]
    [InlineData("refusing")]
    public void Standby_restarts_only_after_a_round_without_a_winner(string server)
    {
        TestCluster cluster = Vacant();
        cluster.Accept(cluster.Stand("c", 1000));
        cluster.Accept(Assert.IsType<DeclineElection>(Proposed(View(cluster, server))));
        cluster.Accept(Assert.IsType<WithdrawFromElection>(Proposed(View(cluster, server))));
        NodeView view = View(cluster, server);
        Assert.Equal(new RunAction(new RestartAction(null, null)), EffectOf(view));

        // A reload does not remove a recovery target.
        Assert.IsType<RunAction>(EffectOf(view.WithIsDetached(true)));
        cluster.Accept(Proposed(Restarted(view)));
        Assert.Equal(C, cluster.Lease.Holder);
    }

    [Theory]
    [InlineData("slow")]
    [InlineData("replaying")]
    [InlineData("interrupted")]
    public void Standby_that_may_still_answer_is_not_restarted(string server)
    {
        TestCluster cluster = Vacant();
        cluster.Accept(cluster.Stand("c", 1000));
        cluster.Accept(cluster.Decline("b"));
        Assert.IsNotType<RunAction>(EffectOf(View(cluster, server)));
    }

    [Fact]
    public void Wal_from_before_the_restart_counts_because_the_archive_can_replace_it()
    {
        TestCluster cluster = Vacant();
        cluster.Accept(cluster.Stand("c", 1000));
        cluster.Close();
        NodeView WithArchive(NodeView view) =>
            view with { Observed = view.Observed with { Traits = view.Traits with { RestoresFromArchive = true } } };
        NodeView view = WithArchive(View(cluster, "locked"));
        Assert.IsType<ReadWal>(EffectOf(view));

        NodeObservation read = view.Observed with
        {
            Server = view.Server with { Recovery = Idle with { Readable = new(new(1), new(2000), null) } },
            Postgres = view.Observed.Postgres with { LookedMs = NowMs },
        };
        ReplicationMemory known = view.Memory.Replication.Observe(read, read.Server, null, null);
        Assert.IsType<RunAction>(EffectOf(view with { Memory = view.Memory with { Replication = known } }));
        known = known with { Upstream = new(null, false) { IsFromStart = true } };
        var stand = Assert.IsType<StandForElection>(Proposed(view with { Memory = view.Memory with { Replication = known } }));
        Assert.Equal(2000UL, stand.EndOfWal.Value);
    }

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 1)]
    public void Standby_that_rejects_its_agent_leads_only_after_the_others_have_answered(bool hasDeclined, int priority)
    {
        TestCluster cluster = TestCluster.Vacated("a", "b", "c");
        if (hasDeclined) cluster.Accept(cluster.Decline("c"));
        Assert.Equal(priority, Assert.IsType<StandForElection>(Proposed(Restarted(View(cluster, "refusing")))).FailoverPriority);
    }

    [Fact]
    public void Standby_that_the_agent_has_disconnected_follows_the_winner_in_a_pause()
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        cluster.Accept(new PatchConfig("""{"pause":true}""", 0));
        Assert.Null(EffectOf(View(cluster, "locked")));
        Assert.Equal(new RunAction(new StopAction(false)), EffectOf(Restarted(View(cluster, "locked"))));
    }

    private static NodeView Restarted(NodeView view) => view with
    {
        Memory = view.Memory with { Replication = view.Memory.Replication with { Upstream = new(null, false) { IsFromStart = true } } },
    };

    [Fact]
    public void Election_waits_for_a_member_that_restarts()
    {
        TestCluster cluster = TestCluster.Vacated("a", "b", "c");
        cluster.Accept(cluster.Decline("b"));
        cluster.Accept(cluster.Decline("c"));
        cluster.Accept(cluster.Withdraw("b"));
        cluster.Accept(cluster.Stand("c", 1000));
        ExpiryTimers timers = View(cluster, "locked").WithVacancyAtMs(NowMs).Observed.Raft.Timers;
        Assert.True(ElectionTimeouts.DueMs(cluster.State, cluster.Vacancy, timers, 0) > NowMs + ElectionTimeouts.UsualMs(cluster.State));
    }

    [Theory]
    [InlineData(true, "c")]
    [InlineData(false, "b")]
    public void Answer_from_files_ranks_last_among_equals_from_level_11_on(bool isUpgraded, string winner)
    {
        TestCluster cluster = Vacant(isUpgraded);
        cluster.Accept(cluster.Stand("b", 1000) with { ReplayLsn = default });
        cluster.Accept(cluster.Stand("c", 1000));
        Assert.Equal(winner, cluster.Lease.Holder.Value);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Member_that_may_not_lead_gives_its_wal_to_a_substitute_from_level_11_on(bool isUpgraded)
    {
        TestCluster cluster = Vacant(isUpgraded);
        cluster.Accept(cluster.Stand("b", 2000, priority: 0));
        cluster.Accept(cluster.Stand("c", 1000));
        Assert.Equal(isUpgraded ? C : null, cluster.State.Leader);
        Assert.Equal(isUpgraded ? new ElectedWal(new(new(1), new(2000)), IsPromised: true) : null, cluster.State.Lease?.ElectedWal);
    }

    [Fact]
    public void Member_without_a_proof_of_its_commits_gets_no_substitute()
    {
        TestCluster cluster = Vacant();
        cluster.Accept(cluster.Stand("b", 2000, priority: 0));
        cluster.Accept(cluster.Stand("c", 1000) with { Continuity = DataContinuity.Reverted });
        Assert.Null(ElectionRules.Judge(cluster.State, cluster.Vacancy).Winner);
    }
}
