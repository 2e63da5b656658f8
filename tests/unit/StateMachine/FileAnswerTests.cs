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
        ReplicationMemory restarted = view.Memory.Replication with { Upstream = new(null, false) { IsFromStart = true } };
        cluster.Accept(Proposed(view with { Memory = view.Memory with { Replication = restarted } }));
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
