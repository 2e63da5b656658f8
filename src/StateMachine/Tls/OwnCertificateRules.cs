using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Tls;

/// <summary>Only a report in the Raft log ends the verification of other members. A failed handshake never does.</summary>
public static class OwnCertificateRules
{
    /// <summary>All members count, because a failover can make any of them the upstream.</summary>
    public static bool IsUsedByOthers(ClusterState state, NodeName self) =>
        state.Members.Values.Any(member => member.Report.HasOwnCertificate && member.Name != self);

    /// <summary>The members with an operator's certificate, if other members show the managed one. No single CA verifies them all.</summary>
    public static IEnumerable<NodeName> Deviating(ClusterState state)
    {
        ILookup<bool, NodeName> running = state.Members.Values
            .Where(static member => member is { Presence: MemberPresence.Alive, Report.State: PostgresState.Running })
            .ToLookup(static member => member.Report.HasOwnCertificate, static member => member.Name);
        return running.Contains(false) ? running[true] : [];
    }
}
