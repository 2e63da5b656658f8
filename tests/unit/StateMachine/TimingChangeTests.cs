using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>After a change of the timings, no deadline of the former timings may harm a healthy cluster.</summary>
public sealed class TimingChangeTests
{
    private static readonly PrimaryServer Primary = new(new(1), new(1000), new(1), new(500), []);
    private readonly TestCluster cluster = TestCluster.LedWith("""{"ttl":9,"loop_wait":1,"retry_timeout":3}""", "a", "b", "c");

    [Fact]
    public void Raised_ttl_is_renewed_at_once_because_the_new_interval_outlasts_the_lease()
    {
        RenewAndChange("""{"ttl":30,"loop_wait":10,"retry_timeout":10}""");
        Assert.True(cluster.State.Settings.RenewalIntervalMs > cluster.State.Lease!.TtlMs);

        RenewLeader renewal = Assert.IsType<RenewLeader>(DueJustAfterRenewal());
        Assert.Equal(30_000, renewal.TtlMs);
        cluster.Accept(renewal);
        Assert.Null(DueJustAfterRenewal());
    }

    [Fact]
    public void Lowered_ttl_waits_for_the_next_renewal()
    {
        RenewAndChange("""{"ttl":5,"retry_timeout":1.5}""");
        Assert.Null(DueJustAfterRenewal());
    }

    [Fact]
    public void Lowered_ttl_gives_the_members_time_to_report()
    {
        ExpiryTimers timers = ExpiryTimers.Empty.Observe(cluster.State, 0);
        RenewAndChange("""{"ttl":3,"loop_wait":0.5,"retry_timeout":1}""");
        timers = timers.Observe(cluster.State, 3_000);
        bool Expires(long nowMs) =>
            RaftLeaderDuties.Decide(new("a"), cluster.State, timers, nowMs, 0).Any(static duty => duty.Command is ExpireMember);

        Assert.Equal((false, true), (Expires(3_001), Expires(6_000)));
    }

    [Theory]
    [InlineData(55, 9_000, false)]
    [InlineData(55, 58_000, true)]
    [InlineData(2, 1_000, true)]
    [InlineData(4, 9_000, false)]
    public void Watchdog_gets_a_longer_timeout_only_within_the_lease(int seconds, long leftMs, bool changes) =>
        Assert.Equal(changes, WatchdogRules.MayChangeTimeout(new(default, leftMs, false), presentSeconds: 4, seconds, nowMs: 0));

    private NodeView Leader => TestCluster.Holding(cluster.View(new("a"), Primary));

    private void RenewAndChange(string patch)
    {
        cluster.Accept(RoutineProposals.Renewal(Leader, RoutineMemory.Empty)!);
        cluster.Accept(new PatchConfig(patch, 0));
    }

    private RenewLeader? DueJustAfterRenewal() => RoutineProposals.Renewal(Leader,
        RoutineMemory.Empty with { RenewedAtMs = Leader.NowMs, ProposedEpoch = cluster.State.Lease!.Epoch });
}
