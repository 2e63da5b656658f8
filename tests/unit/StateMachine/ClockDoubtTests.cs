using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>A wall clock that runs ahead of CLOCK_BOOTTIME: the lease is doubted, proven anew with a quorum, and ends early without one.</summary>
public sealed class ClockDoubtTests
{
    private const long Ttl = 30_000, Bound = 10_000;
    private static readonly NodeName Self = new("a");
    private static readonly Epoch Epoch = new(1, 5);

    private static readonly LeaderLease Lease = new(Self, Epoch, Ttl, 1, new(7, 1), true, false, default, [], []);

    private static ClusterState State(CommandId renewedBy) => ClusterState.Empty with { Leadership = new Elected(Lease with { RenewedBy = renewedBy }) };

    private static LeaseKeeper Renewed(LeaseKeeper keeper, ulong sequence, long atMs) =>
        keeper.Capture(new(7, sequence), atMs, new RenewLeader(Epoch, Self, Ttl, false, default, [])).Observe(Self, State(new(7, sequence)));

    [Theory]
    [InlineData(0, false)]
    [InlineData(-86_400_000, false)]
    [InlineData(10_000, false)]
    [InlineData(10_001, true)]
    public void Only_a_wall_clock_that_ran_ahead_by_more_than_the_margin_counts(long stepMs, bool jumped) =>
        Assert.Equal(jumped, ClockWatch.None.Observe(1_000, 500_000).HasJumped(2_000, 501_000 + stepMs, Ttl));

    [Fact]
    public void Nothing_is_compared_before_the_first_look_and_slow_drift_never_adds_up()
    {
        ClockWatch clocks = ClockWatch.None;
        for (long now = 0, unix = 0; now < 10_000_000; now += 1_000, unix += 1_005)
        {
            Assert.False(clocks.HasJumped(now, unix, Ttl));
            clocks = clocks.Observe(now, unix);
        }
    }

    [Fact]
    public void A_guest_that_was_held_is_in_doubt_at_once_and_fenced_after_the_bound_without_a_quorum()
    {
        LeaseKeeper keeper = Renewed(LeaseKeeper.Empty, 1, 1_000);
        long whole = keeper.Held!.DeadlineMs;
        Assert.False(keeper.IsInDoubt);
        keeper = keeper.Doubt(2_001, 2_100 + Bound);
        Assert.True(keeper.IsInDoubt);
        Assert.True(keeper.Held!.DeadlineMs == 2_100 + Bound && keeper.Held.DeadlineMs < whole);
        // What was proposed before, and is heard of only now, is cut as well.
        keeper = Renewed(keeper, 1, 1_000);
        Assert.Equal(2_100 + Bound, keeper.Held!.DeadlineMs);
        Assert.False(keeper.Held.Permits(2_100 + Bound));
    }

    [Fact]
    public void What_is_left_of_the_lease_is_never_prolonged_by_doubt()
    {
        LeaseKeeper keeper = Renewed(LeaseKeeper.Empty, 1, 1_000);
        Assert.Equal(keeper.Held, keeper.Doubt(25_000, 25_000 + Bound).Held);
    }

    [Fact]
    public void A_renewal_after_a_step_clears_the_doubt_and_costs_nothing()
    {
        LeaseKeeper keeper = Renewed(Renewed(LeaseKeeper.Empty, 1, 1_000).Doubt(2_001, 2_100 + Bound), 2, 2_100);
        Assert.False(keeper.IsInDoubt);
        Assert.Equal(2_100 + Ttl - LeaseTimings.DriftMarginMs(Ttl), keeper.Held!.DeadlineMs);
    }

    [Fact]
    public void Steps_without_end_fence_nobody_who_has_a_quorum()
    {
        LeaseKeeper keeper = Renewed(LeaseKeeper.Empty, 1, 1_000);
        long now = 1_000;
        for (ulong sequence = 2; sequence < 200; sequence++)
        {
            // Every renewal is heard of two steps later: none is ever free of doubt.
            long captured = now;
            keeper = keeper.Capture(new(7, sequence), captured, new RenewLeader(Epoch, Self, Ttl, false, default, []));
            for (int step = 0; step < 2; step++)
            {
                now += 1_000;
                keeper = keeper.Doubt(now, now + Bound);
            }
            keeper = keeper.Observe(Self, State(new(7, sequence)));
            Assert.True(keeper.IsInDoubt);
            Assert.True(keeper.Held!.Permits(now));
        }
    }

    [Fact]
    public void Promises_asked_for_afterwards_clear_it_and_a_lease_without_end_keeps_its_rule()
    {
        LeaseKeeper keeper = Renewed(LeaseKeeper.Empty, 1, 1_000).Doubt(2_001, 2_100 + Bound);
        Assert.True(keeper.Extend(Epoch, 1_500, Ttl, 2_200).IsInDoubt);
        Assert.False(keeper.Extend(Epoch, 1_500, Ttl, 2_200).Held!.Permits(2_100 + Bound));
        LeaseKeeper promised = keeper.Extend(Epoch, 2_150, Ttl, 2_200);
        Assert.False(promised.IsInDoubt);
        Assert.True(promised.Held!.Permits(2_100 + Bound));
        Assert.False(promised.ForgetPromises().Held!.Permits(2_100 + Bound));
        LeaseKeeper unbounded = LeaseKeeper.Empty.Restore(new(Epoch, 5_000, true)).Doubt(2_001, 2_100);
        Assert.True(unbounded.Held!.Permits(1_000_000));
        Assert.True(unbounded.IsInDoubt);
    }
}
