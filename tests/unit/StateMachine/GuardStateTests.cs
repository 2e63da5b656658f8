using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

public sealed class GuardStateTests
{
    private static readonly Epoch First = new(1, 10), Second = new(1, 20);

    private static HeldLease Lease(Epoch epoch, long deadlineMs, bool unbounded = false) => new(epoch, deadlineMs, unbounded);

    private static GuardState Leased(HeldLease lease) => Accepted(GuardState.Empty.Tell(lease, false));

    private static GuardState Accepted((GuardState State, string? Refusal) step)
    {
        Assert.Null(step.Refusal);
        return step.State;
    }

    [Fact]
    public void A_guard_that_was_told_nothing_orders_nothing_and_fences_nothing()
    {
        Assert.NotNull(GuardState.Empty.Begin(First, 0).Refusal);
        Assert.Null(GuardState.Empty.FenceDueMs);
    }

    [Fact]
    public void A_replica_is_never_fenced_however_old_the_lease()
    {
        GuardState leased = Leased(Lease(First, 1_000));
        GuardState state = Accepted(leased.BeginStandby(leased.Orders)).End();
        Assert.False(state.IsArmed);
        Assert.Null(state.FenceDueMs);
    }

    [Fact]
    public void An_order_arms_before_it_is_carried_out_and_is_due_the_kill_budget_before_the_deadline()
    {
        GuardState state = Accepted(Leased(Lease(First, 10_000)).Begin(First, 5_000));
        Assert.True(state.IsArmed);
        Assert.Equal(10_000 - LeaseTimings.KillBudgetMs, state.FenceDueMs);
        Assert.Equal(state, state.Emptied(state.Orders));
        Assert.True(state.End().IsArmed);
    }

    [Theory]
    [InlineData(9_750)]
    [InlineData(9_751)]
    [InlineData(99_999)]
    public void Nothing_is_ordered_once_the_lease_is_over(long nowMs) => Assert.NotNull(Leased(Lease(First, 10_000)).Begin(First, nowMs).Refusal);

    [Fact]
    public void An_order_of_another_epoch_than_the_leases_is_refused()
    {
        Assert.NotNull(Leased(Lease(First, 10_000)).Begin(Second, 0).Refusal);
        Assert.NotNull(Leased(Lease(Second, 10_000)).Begin(First, 0).Refusal);
    }

    [Fact]
    public void An_epoch_older_than_one_seen_is_never_believed_again()
    {
        GuardState state = Accepted(Leased(Lease(Second, 10_000)).Begin(Second, 0)).End();
        Assert.NotNull(state.Tell(Lease(First, 99_000), true).Refusal);
        Assert.NotNull(state.Tell(Lease(First, 99_000), false).Refusal);
        Assert.NotNull(state.Begin(First, 0).Refusal);
    }

    [Fact]
    public void Without_a_lease_or_with_one_of_another_epoch_what_is_armed_is_due_at_once()
    {
        GuardState state = Accepted(Leased(Lease(First, 10_000)).Begin(First, 0)).End();
        Assert.Equal(0, Accepted(state.Tell(null, false)).FenceDueMs);
        Assert.Equal(0, Accepted(state.Tell(Lease(Second, 20_000), false)).FenceDueMs);
        Assert.Equal(19_750, Accepted(state.Tell(Lease(Second, 20_000), true)).FenceDueMs);
    }

    [Fact]
    public void Addresses_are_here_only_under_the_lease_they_were_said_for_and_go_before_PostgreSQL_does()
    {
        GuardState state = Leased(Lease(First, 10_000));
        Assert.Equal(0, state.AddressesEndMs);
        Assert.NotNull(state.Address(Second).Refusal);
        state = Accepted(Accepted(state.Begin(First, 0)).End().Address(First));
        Assert.Equal(state.FenceDueMs - AddressRules.LeadMs, state.AddressesEndMs);
        Assert.Equal(long.MaxValue, Accepted(state.Tell(Lease(First, 10_000, true), true)).AddressesEndMs);
        Assert.Equal(0, Accepted(state.Tell(null, false)).AddressesEndMs);
        Assert.Equal(0, Accepted(state.Tell(Lease(Second, 99_000), true)).AddressesEndMs);
        Assert.Equal(0, Accepted(state.Address(null)).AddressesEndMs);
        // A new agent says nothing of them at first.
        Assert.Equal(state.AddressesEndMs, state.NewAgent().AddressesEndMs);
        // What a fence took away comes back only when an agent says so again, whatever is left of the lease.
        GuardState fenced = Accepted(state.BeginFence(9_750));
        Assert.Equal(0, fenced.AddressesEndMs);
        Assert.Equal(0, fenced.EndFence(fenced.Orders).AddressesEndMs);
    }

    [Fact]
    public void Pause_has_no_deadline_and_its_end_has_one()
    {
        GuardState state = Accepted(Leased(Lease(First, 10_000, true)).Begin(First, 50_000)).End();
        Assert.Null(state.FenceDueMs);
        Assert.Equal(59_750, Accepted(state.Tell(Lease(First, 60_000), true)).FenceDueMs);
    }

    [Fact]
    public void What_the_agent_declared_it_may_take_back_what_was_ordered_only_an_empty_scan()
    {
        GuardState declared = Accepted(GuardState.Empty.Tell(Lease(First, 10_000), true));
        Assert.Equal(9_750, declared.FenceDueMs);
        Assert.False(Accepted(declared.Tell(Lease(First, 10_000), false)).IsArmed);

        GuardState ordered = Accepted(Leased(Lease(First, 10_000)).Begin(First, 0)).End();
        GuardState still = Accepted(ordered.Tell(Lease(First, 10_000), false));
        Assert.True(still.IsArmed);
        Assert.False(still.Emptied(still.Orders).IsArmed);
    }

    [Fact]
    public void A_proof_from_before_an_order_does_not_disarm_it()
    {
        GuardState before = Leased(Lease(First, 10_000));
        GuardState ordered = Accepted(before.Begin(First, 0)).End();
        Assert.True(ordered.Emptied(before.Orders).IsArmed);
    }

    /// <summary>A switchover: stopped, the lease given up, started again as a standby, while the fence thread waits for a processor.</summary>
    [Fact]
    public void A_start_as_a_standby_takes_the_former_launchs_arm_away_in_the_step_in_which_it_begins()
    {
        GuardState led = Accepted(Leased(Lease(First, 10_000)).Begin(First, 0)).End();
        GuardState given = Accepted(led.Tell(null, false));
        Assert.Equal(0, given.FenceDueMs);
        GuardState starting = Accepted(given.BeginStandby(given.Orders));
        Assert.Null(starting.FenceDueMs);
        Assert.NotNull(starting.BeginFence(long.MaxValue).Refusal);
        Assert.False(starting.End().IsArmed);
    }

    [Fact]
    public void Nothing_is_started_or_promoted_until_a_fence_that_has_begun_has_ended()
    {
        GuardState led = Accepted(Leased(Lease(First, 10_000)).Begin(First, 0)).End();
        GuardState fencing = Accepted(Accepted(led.Tell(null, false)).BeginFence(5_000));
        Assert.Equal(GuardState.UnderFence, fencing.BeginStandby(fencing.Orders).Refusal);
        GuardState renewed = Accepted(fencing.Tell(Lease(Second, 99_000), false));
        Assert.Equal(GuardState.UnderFence, renewed.Begin(Second, 5_000).Refusal);
        Assert.Equivalent(fencing, fencing.NewAgent(), strict: true);

        GuardState ended = fencing.EndFence(fencing.Orders);
        Assert.Null(ended.FenceDueMs);
        Assert.False(Accepted(ended.BeginStandby(ended.Orders)).End().IsArmed);
        // Until then it is due, also when a renewal arrives: what it has stopped already would stand still for ever.
        Assert.Equal(0, Accepted(fencing.Tell(Lease(First, 99_000), true)).FenceDueMs);
        Assert.Equal(0, Accepted(fencing.Tell(null, false)).Emptied(fencing.Orders).FenceDueMs);
        // A proof from before another order ends the fence, and leaves the order armed.
        Assert.True(fencing.EndFence(fencing.Orders - 1) is { Fencing: false, IsArmed: true });
    }

    [Fact]
    public void A_fence_begins_only_when_it_is_due()
    {
        GuardState led = Accepted(Leased(Lease(First, 10_000)).Begin(First, 0)).End();
        Assert.NotNull(led.BeginFence(9_749).Refusal);
        Assert.True(Accepted(led.BeginFence(9_750)).Fencing);
        Assert.NotNull(Leased(Lease(First, 10_000)).BeginFence(99_999).Refusal);
        Assert.NotNull(led.Prolong(Lease(First, 20_000)).BeginFence(9_750).Refusal);
    }

    [Fact]
    public void A_proof_from_before_another_order_does_not_begin_a_standby()
    {
        GuardState before = Leased(Lease(First, 10_000));
        GuardState ordered = Accepted(before.Begin(First, 0));
        Assert.NotNull(ordered.BeginStandby(ordered.Orders).Refusal);
        Assert.NotNull(ordered.End().BeginStandby(before.Orders).Refusal);
        Assert.True(ordered.End().IsArmed);
    }

    [Fact]
    public void The_lease_file_only_prolongs_the_lease_of_the_same_epoch()
    {
        GuardState state = Accepted(Leased(Lease(First, 10_000)).Begin(First, 0)).End();
        Assert.Equal(11_750, state.Prolong(Lease(First, 12_000)).FenceDueMs);
        Assert.Null(state.Prolong(Lease(First, 0, true)).FenceDueMs);
        Assert.Equal(9_750, state.Prolong(Lease(First, 9_000)).FenceDueMs);
        Assert.Equal(9_750, state.Prolong(Lease(Second, 99_000)).FenceDueMs);
        Assert.Equal(9_750, state.Prolong(null).FenceDueMs);
        Assert.Equal(0, Accepted(state.Tell(null, false)).Prolong(Lease(First, 99_000)).FenceDueMs);
    }

    [Fact]
    public void A_lease_told_since_the_file_was_read_counts_and_an_order_begun_since_takes_no_renewal_away()
    {
        HeldLease known = Lease(First, 10_000), renewed = Lease(First, 12_000);
        GuardState before = Accepted(Leased(known).Begin(First, 0)).End();
        Assert.Equal(11_750, Accepted(before.Begin(First, 0)).Prolong(renewed, known).FenceDueMs);
        Assert.Equal(8_750, Accepted(before.Tell(Lease(First, 9_000), true)).Prolong(renewed, known).FenceDueMs);
        Assert.Equal(0, Accepted(before.Tell(null, false)).Prolong(renewed, known).FenceDueMs);
    }

    [Fact]
    public void A_new_agent_finds_an_armed_guard_as_it_was_and_an_idle_one_open_for_a_new_group()
    {
        GuardState armed = Accepted(Leased(Lease(Second, 10_000)).Begin(Second, 0)).End();
        Assert.Equivalent(armed, armed.NewAgent(), strict: true);
        GuardState idle = armed.Emptied(armed.Orders).NewAgent();
        Assert.Equal(4_750, Accepted(idle.Tell(Lease(First, 5_000), true)).FenceDueMs);
    }
}
