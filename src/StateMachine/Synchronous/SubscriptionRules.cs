using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>
/// The rules of <c>manage_subscriptions</c>. A publisher never sends a confirmed change again, so a subscription must
/// confirm a change only after the synchronous standbys have it.
/// </summary>
public static class SubscriptionRules
{
    /// <summary>Whether this node must set <c>synchronous_commit = on</c> for the subscriptions now.</summary>
    public static bool AreManagedBy(ClusterState state, NodeName node) =>
        state is { Leadership: Led, IsStandbyCluster: false, FeatureLevel: >= FeatureLevels.ProfileLevel }
        && state.Leader == node
        && state.Settings is { ManagesSubscriptions: true, Pause: false, SynchronousMode: not SynchronousMode.Off };
}
