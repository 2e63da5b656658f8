using Patroni.Raft.StateMachine.Members;

namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>A state in which the loss of one host needs an operator. The manual lists the same states.</summary>
/// <param name="Title">The first cell of its row in docs/concepts.md.</param>
/// <param name="Applies">Whether the cluster is in this state after the loss.</param>
internal sealed record UnprotectedState(string Title, Func<World, SimNode, HostLossOracle, bool> Applies)
{
    public static UnprotectedState[] All { get; } =
    [
        new("The primary is lost during `restart-agent`", static (world, lost, _) =>
            world.Log.State is { Lease: { } lease } state && lease.Holder == lost.Name && lease.TtlMs > state.Settings.TtlMs),
        new("The primary is lost after it has dropped its last standby", static (world, lost, oracle) =>
            oracle.HasRightlyDropped && !StrictRules.IsStrict(world.Log.State) && world.Log.State.Sync.Leader == lost.Name),
    ];
}
