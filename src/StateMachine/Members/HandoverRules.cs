using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>When a primary that has written its shutdown checkpoint need not be waited for any longer.</summary>
public static class HandoverRules
{
    /// <summary>
    /// The member that could take over and has all WAL up to the shutdown checkpoint, or null. From then on nothing that the rest of PostgreSQL does,
    /// archiving above all, concerns the next primary: what is left may be killed, and leadership be given away after that, as always, is verified.
    /// </summary>
    /// <param name="state">The applied state, as it is now.</param>
    /// <param name="leader">The primary that stops.</param>
    /// <param name="shutdownCheckpoint">Where its shutdown checkpoint begins.</param>
    public static NodeName? WhoHasAll(ClusterState state, NodeName leader, Lsn<CheckpointStart> shutdownCheckpoint)
    {
        if (!shutdownCheckpoint.IsValid || state.Leadership is not Led led || led.Lease.Holder != leader) return null;
        NodeName? only = state.Handover?.Candidate;
        foreach (Member member in state.Members.Values)
        {
            if (member.Name == leader || (only is { } named && member.Name != named)) continue;
            if (!Takeover.Judge(state, member, TakeoverPurpose.ManualFailover).IsEligible) continue;
            // The position is that of the record's begin; what was received goes beyond it only with the record.
            if (member.Report.ReachedLsn > shutdownCheckpoint) return member.Name;
        }
        return null;
    }

    /// <summary>
    /// <c>primary_stop_timeout</c> for a stop that gives leadership away, in milliseconds; null where it does not hold. Only a standby that is synchronous
    /// makes it safe to kill the primary in its stop: asked is who is, not what the configuration wants.
    /// </summary>
    /// <param name="state">The applied state.</param>
    /// <param name="self">The primary.</param>
    public static long? StopLimitMs(ClusterState state, NodeName self) =>
        state.Settings is { PrimaryStopTimeoutMs: > 0 and var limit, SynchronousMode: not SynchronousMode.Off } && state.Sync.Leader == self
            && !state.Sync.Standbys.IsEmpty ? limit : null;
}
