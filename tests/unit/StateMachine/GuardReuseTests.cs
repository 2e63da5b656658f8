using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The guard of a data directory in which a deleted cluster had reached a higher epoch than the new cluster.</summary>
public sealed class GuardReuseTests
{
    private static readonly HeldLease Deleted = new(new(1, 136), 30_000, false), New = new(new(1, 18), 40_000, false);

    private static GuardState Accepted((GuardState State, string? Refusal) step)
    {
        Assert.Null(step.Refusal);
        return step.State;
    }

    private static GuardState Started(GuardState guard, HeldLease lease) =>
        Accepted(Accepted(guard.Tell(lease, false)).Begin(lease.Epoch, 0)).End();

    [Fact]
    public void Guard_that_was_still_armed_accepts_the_new_cluster_only_after_the_fence()
    {
        GuardState guard = Started(GuardState.Empty, Deleted).NewAgent();
        Assert.NotNull(guard.Tell(New, false).Refusal);
        guard = Accepted(Accepted(guard.Tell(null, false)).BeginFence(0));
        Assert.NotNull(guard.Tell(New, false).Refusal);
        Assert.Equal(New.Epoch, Started(guard.EndFence(guard.Orders), New).ArmedUnder);
    }

    [Fact]
    public void Inherited_lease_does_not_block_the_new_cluster()
    {
        GuardState guard = Accepted(GuardState.Empty.NewAgent().Tell(Deleted, true));
        Assert.NotNull(guard.Tell(New, true).Refusal);
        Assert.Equal(New.Epoch, Started(Accepted(guard.Tell(null, false)), New).ArmedUnder);
    }

    [Fact]
    public void Agent_cannot_return_to_an_epoch_before_its_own_order()
    {
        GuardState guard = Started(GuardState.Empty.NewAgent(), Deleted);
        Assert.NotNull(Accepted(guard.Emptied(guard.Orders).Tell(null, false)).Tell(New, false).Refusal);
    }
}
