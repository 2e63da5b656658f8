using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>When a crashed primary is replaced instead of restarted.</summary>
public sealed class CrashRulesTests
{
    private const string Fast = """{"synchronous_mode":true,"synchronous_fast_failover":true}""";
    private const string FailsOver = "lease.release", Restarts = "leader.restart-in-place";
    private const ulong Mib = 1 << 20;
    private static readonly NodeName A = new("a"), B = new("b");

    private static TestCluster Cluster(string configuration = Fast)
    {
        TestCluster cluster = TestCluster.Led("a", "b", "c").Upgraded();
        cluster.Accept(new PatchConfig(configuration, 0));
        if (configuration.Contains("synchronous_mode", StringComparison.Ordinal)) cluster.Accept(cluster.Sync(0, "b"));
        cluster.Renew(1000);
        return cluster;
    }

    private static string Rule(TestCluster cluster, ulong walMib = 64, long leaseAgeMs = 0, bool rewinds = true, bool isClean = false)
    {
        var data = new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, isClean, new(1000))
        {
            RedoLsn = new(1000),
            WalEnd = new(new(1), new(walMib * Mib)),
        };
        NodeView view = TestCluster.Holding(cluster.View(A, new ServerStopped(), data));
        return NodeDecisions.Decide(view.WithLeaseAtMs(view.NowMs - leaseAgeMs).WithTraits(new() { UsePgRewind = rewinds })).Rule.Id;
    }

    private static string RuleAfterReport(Func<MemberReport, MemberReport> change)
    {
        TestCluster cluster = Cluster();
        cluster.Accept(new TouchMember(B, change(cluster.State.Members[B].Report)));
        return Rule(cluster);
    }

    [Theory]
    [InlineData(Fast, FailsOver)]
    [InlineData("""{"synchronous_mode":true}""", Restarts)]
    [InlineData("""{"synchronous_fast_failover":true}""", Restarts)]
    public void Failover_requires_synchronous_mode_and_fast_failover(string configuration, string rule) =>
        Assert.Equal(rule, Rule(Cluster(configuration)));

    [Fact]
    public void Primary_restarts_if_a_promotion_would_not_be_faster()
    {
        Assert.Equal(Restarts, Rule(Cluster(), walMib: 1));
        Assert.Equal(Restarts, Rule(Cluster(), isClean: true));
        Assert.Equal(Restarts, RuleAfterReport(static report => report with { ReceiveLsn = new(60 * Mib), ReplayLsn = new(1000) }));
    }

    [Fact]
    public void Primary_restarts_without_a_recent_renewal_or_pg_rewind()
    {
        Assert.Equal(Restarts, Rule(Cluster(), leaseAgeMs: 3_000));
        Assert.Equal(Restarts, Rule(Cluster(), rewinds: false));
    }

    [Fact]
    public void Primary_restarts_without_a_synchronous_standby_that_can_take_over()
    {
        Assert.Equal(Restarts, RuleAfterReport(static report => report with { State = PostgresState.Stopped }));
        Assert.Equal(Restarts, RuleAfterReport(static report => report with { TagsJson = """{"nofailover":true}""" }));
        Assert.Equal(Restarts, RuleAfterReport(static report => report with { TagsJson = $$"""{"{{MemberTags.UnreadyFeedsKey}}":true}""" }));
        TestCluster alone = Cluster();
        alone.Accept(alone.Sync(0));
        Assert.Equal(Restarts, Rule(alone));
    }

    [Fact]
    public void Strict_mode_needs_another_standby_for_the_new_primary()
    {
        TestCluster cluster = Cluster("""{"synchronous_mode":true,"synchronous_mode_strict":true,"synchronous_fast_failover":true}""");
        Assert.Equal(FailsOver, Rule(cluster));
        cluster.Silence("c");
        Assert.Equal(Restarts, Rule(cluster));
    }

    [Theory]
    [InlineData(15, 16, 0, true)]
    [InlineData(15, 14, 0, false)]
    [InlineData(15, 16, 60, false)]
    [InlineData(0, 200, 0, false)]
    public void Slow_crash_recovery_yields_to_a_standby_that_has_replayed_its_wal(int timeout, int seconds, ulong backlogMib, bool yields)
    {
        TestCluster cluster = Cluster($$"""{"synchronous_mode":true,"primary_recovery_timeout":{{timeout}}}""");
        cluster.Accept(new TouchMember(B, cluster.State.Members[B].Report with { ReceiveLsn = new(1000 + (backlogMib * Mib)), ReplayLsn = new(1000) }));
        var data = new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, false, new(1000));
        NodeView view = TestCluster.Holding(cluster.View(A, new ServerStarting(cluster.View(A).NowMs - (seconds * 1000)), data));
        Assert.Equal(yields ? "leader.start-timeout" : "leader.starting", NodeDecisions.Decide(view).Rule.Id);

        cluster.Accept(cluster.Sync(0));
        Assert.Equal("leader.starting", NodeDecisions.Decide(view.WithState(cluster.State)).Rule.Id);
    }
}
