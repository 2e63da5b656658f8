using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Stalls;

namespace Patroni.Raft.StateMachine.Replicas;

/// <summary>Decides whether a replica can state its replication lag.</summary>
public static class ReplicaLag
{
    /// <summary>
    /// Whether the replica has neither a recent Raft log nor a live stream. PostgreSQL shows a dead connection as streaming
    /// until <c>wal_receiver_timeout</c>, so a stream counts only with a sign of life from the primary.
    /// </summary>
    /// <param name="view">The replica.</param>
    /// <param name="groupSilentMs">How long it has known no Raft leader.</param>
    public static bool IsUnknown(NodeView view, long groupSilentMs)
    {
        long limitMs = view.State.Settings.TtlMs;
        if (view.StateIsCurrent && groupSilentMs < limitMs) return false;
        bool hearsPrimary = view.NowMs - view.Memory.Replication.WalArrived.AtMs < limitMs || view.Observed.Failsafe.Promise is not null
            || (StallRules.TargetOf(view.Observed) is not null && !view.Report.CannotReachLeader);
        return !(view.Server is StandbyServer { IsStreaming: true } && hearsPrimary);
    }
}
