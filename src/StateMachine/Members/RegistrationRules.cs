using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Why a node cannot be what its configuration says.</summary>
/// <param name="Rule">Which rule says so.</param>
/// <param name="Reason">One sentence with what to do.</param>
public sealed record RegistrationRefusal(NodeRule Rule, string Reason);

/// <summary>
/// Whether a node may be a part of the cluster under its name, from the registered voters alone. Everything in the log is said under a name, and members find
/// their WAL under a name made from it, so a node that breaks a rule must say and do nothing: its proposals would be refused without end, or be taken for
/// another's.
/// </summary>
public static class RegistrationRules
{
    /// <summary>The refusal, or null.</summary>
    /// <param name="state">A state that was current.</param>
    /// <param name="name">The name under which the node would register.</param>
    /// <param name="raftAddress">host:port of its Raft endpoint.</param>
    /// <param name="kind">Whether it has a PostgreSQL.</param>
    public static RegistrationRefusal? Of(ClusterState state, NodeName name, string raftAddress, PeerKind kind)
    {
        if (state.Peers.TryGetValue(name, out Peer? known))
        {
            if (known.RaftAddress != raftAddress)
                return new(NodeRule.NodeNameTaken,
                    $"the name {name} belongs to the node at {known.RaftAddress}; give this node ({raftAddress}) another name, or remove the other node first");
            if (known.Kind != kind)
                return new(NodeRule.NodeKindChanged,
                    $"{name} is registered as {Words(known.Kind)}, but this node is configured as {Words(kind)}; to change its role, {Rejoin(name)}");
        }
        foreach ((_, Peer other) in state.Peers)
        {
            if (other.Name == name) continue;
            if (other.RaftAddress == raftAddress)
                return new(NodeRule.NodeRenamed,
                    $"this node ({raftAddress}) is registered as {other.Name}, but is configured with the name {name}; set name back to {other.Name}, or, to "
                        + $"rename the node, {Rejoin(other.Name)}");
            if (other.Kind == PeerKind.Data && kind == PeerKind.Data && state.Settings.Postgresql.UseSlots && SlotNames.Of(name) == SlotNames.Of(other.Name)
                && Yields(state, name, other.Name, known is not null))
                return new(NodeRule.NodeSlotTaken,
                    $"{name} and {other.Name} would share the replication slot {SlotNames.Of(name)}, and only one of them could stream; give this node another "
                        + $"name (slot names are lowercased, use '_' for '-' and '.', and are cut to 63 characters){(known is null ? "" : $": {Rejoin(name)}")}");
        }
        // A member that is registered already keeps running: SyncPolicy does not rely on a name that two members share.
        return known is null && kind == PeerKind.Data && WhyUnusable(state, name) is { } cause
            ? new(NodeRule.NodeNameUnusable, $"the name {name} cannot be used for synchronous replication: {cause}; give this node another name")
            : null;
    }

    private static string? WhyUnusable(ClusterState state, NodeName name) =>
        ApplicationNames.IsOfPostgresClient(name) ? "it is the default application_name of one of PostgreSQL's own replication clients"
        : state.Peers.Values.FirstOrDefault(other => other.Kind == PeerKind.Data && ApplicationNames.Collide(name, other.Name)) is { } namesake
            ? $"PostgreSQL ignores case in application_name and cannot distinguish this node from the member {namesake.Name}"
        : null;

    /// <summary>Of two that are registered already (both came at once) just one gives way: never the leader, else the later name.</summary>
    private static bool Yields(ClusterState state, NodeName own, NodeName other, bool isRegistered)
    {
        if (!isRegistered || state.Leader == other) return true;
        return state.Leader != own && own.CompareTo(other) > 0;
    }

    private static string Words(PeerKind kind) => kind == PeerKind.Witness ? "a witness" : "a node with PostgreSQL";

    private static string Rejoin(NodeName name) =>
        $"run `patroni-raft raft remove {name}` on another node, move this node's Raft directory away, start this node with raft.join and run `patroni-raft raft "
            + $"add` for its address";
}
