using Patroni.Raft.Agent.Node;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary>Without a quorum, no report reaches the log and no lease ends there. These rules keep a node from presenting that past as the present.</summary>
internal static class IsolatedView
{
    /// <summary>Whether the node knows no leader of the Raft group.</summary>
    public static bool Applies(NodeSnapshot snapshot) => snapshot.Raft.LeaderAddress.Length == 0;

    /// <summary>Whether the other members' reports are too old to show. In failsafe mode the members still hear from each other.</summary>
    public static bool AreOthersUnknown(NodeSnapshot snapshot) => snapshot.GroupSilentMs >= snapshot.State.Settings.TtlMs && !snapshot.FailsafeIsActive;

    /// <summary>The recorded leader, unless this node knows that its lease is over.</summary>
    public static NodeName? Leader(NodeSnapshot snapshot)
    {
        if (!Applies(snapshot) || snapshot.State.Lease is not { Unbounded: false } lease) return snapshot.State.Leader;
        bool isOver = lease.Holder == snapshot.Self
            ? !snapshot.HoldsLease(snapshot.LastTurnMs) && snapshot.Report is not { Role: PostgresRole.Primary, State: PostgresState.Running }
            : AreOthersUnknown(snapshot);
        return isOver ? null : snapshot.State.Leader;
    }
}
