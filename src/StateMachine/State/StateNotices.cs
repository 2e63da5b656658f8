using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.StateMachine.State;

/// <summary>Notices about settings that cannot take effect in the current cluster state.</summary>
public static class StateNotices
{
    /// <summary>What an accepted configuration does not do as the cluster is now, and the way out; <c>null</c> when there is nothing to say.</summary>
    /// <param name="state">The state with that configuration.</param>
    public static string? OfNow(ClusterState state)
    {
        // Only a leader ends the promise: by the log alone nobody knows who has what was acknowledged under it.
        if (state.Settings.SynchronousMode != SynchronousMode.Off || state.Leader is not null || state.Sync.Leader is not { } last)
        {
            return null;
        }

        var able = string.Join(" or ", state.Sync.Standbys.Select(static member => member.Node).Prepend(last).Distinct());
        return $"synchronous_mode off takes effect when the cluster has a leader: until then only {able} can be elected, because other members may lack "
            + "acknowledged commits. Start one of the named members, or accept possible data loss: patroni-raft failover --candidate NAME --accept-data-loss";
    }
}
