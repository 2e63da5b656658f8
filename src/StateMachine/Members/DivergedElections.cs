using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Finds the elections in which an operator has accepted a member's diverged data.</summary>
internal static class DivergedElections
{
    /// <summary>Whether a node was elected with diverged data after the last recorded promotion.</summary>
    internal static bool IsUnrecorded(ClusterState state, NodeName node) => Of(state, node)
        .Any(elected => state.LatestPromotion is not { } latest || elected.Epoch > latest.Epoch);

    internal static IEnumerable<LeaderElected> Of(ClusterState state, NodeName node) =>
        state.Events.Select(static record => record.Event).OfType<LeaderElected>()
            .Where(elected => elected.Winner == node && elected.Continuity == DataContinuity.Diverged);
}
