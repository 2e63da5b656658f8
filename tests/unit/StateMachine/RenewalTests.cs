using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>When the leader renews its lease after a change of the timings.</summary>
public sealed class RenewalTests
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

    private NodeView Leader => TestCluster.Holding(cluster.View(new("a"), Primary));

    private void RenewAndChange(string patch)
    {
        cluster.Accept(RoutineProposals.Renewal(Leader, RoutineMemory.Empty)!);
        cluster.Accept(new PatchConfig(patch, 0));
    }

    private RenewLeader? DueJustAfterRenewal() => RoutineProposals.Renewal(Leader,
        RoutineMemory.Empty with { RenewedAtMs = Leader.NowMs, ProposedEpoch = cluster.State.Lease!.Epoch });
}
