using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Assessment;

/// <summary>Finds the advertised addresses of which the cluster state alone shows that they cannot lead to their node.</summary>
internal static class AddressConditions
{
    /// <summary>An absent member does not count, because its successor may have taken over its addresses.</summary>
    public static IEnumerable<Condition> Of(ClusterState state)
    {
        Member[] members = [.. state.Members.Values.Where(static member => member.Presence == MemberPresence.Alive)];
        IEnumerable<Advertised?> apis =
        [
            .. members.Select(static member => OfApi(member.Name, member.Report.ApiUrl)),
            .. from peer in state.Peers.Values where peer.Kind == PeerKind.Witness select OfApi(peer.Name, peer.ApiUrl),
        ];
        IEnumerable<Advertised> servers =
            from member in members
            where member.Report.Host.Length > 0
            select new Advertised(member.Name, member.Report.Host, member.Report.Port);
        return
        [
            .. Judge(state, [.. apis.OfType<Advertised>()], "REST API", "restapi.connect_address"),
            .. Judge(state, [.. servers], "PostgreSQL", "postgresql.connect_address"),
        ];
    }

    private static IEnumerable<Condition> Judge(ClusterState state, Advertised[] all, string service, string key)
    {
        // Nodes on one machine, as in the sandbox, reach each other on loopback.
        bool spansMachines = all.Select(one => state.Peers.GetValueOrDefault(one.Node)).OfType<Peer>()
            .Select(FaultTolerance.MachineOf).OfType<string>().Distinct().Count() > 1;
        foreach (IGrouping<(string Host, int Port), NodeName> same in all.GroupBy(static one => (one.Host, one.Port), static one => one.Node))
        {
            string? cause = same.Count() > 1 ? "is advertised by several nodes, and can lead to only one of them"
                : spansMachines && FaultTolerance.IsLoopback(same.Key.Host) ? "is a loopback address, which other machines cannot reach"
                : null;
            if (cause is null) continue;
            yield return new(ConditionSource.Cluster, ProblemCodes.WrongAddress,
                $"the {service} address {same.Key.Host}:{same.Key.Port} {cause}; set {key} to each node's own address", [.. same]);
        }
    }

    private static Advertised? OfApi(NodeName node, string apiUrl) =>
        Uri.TryCreate(apiUrl, UriKind.Absolute, out Uri? url) ? new(node, url.Host, url.Port) : null;

    private sealed record Advertised(NodeName Node, string Host, int Port);
}
