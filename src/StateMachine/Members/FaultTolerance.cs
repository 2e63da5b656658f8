using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Decides whether the cluster has enough nodes to survive the loss of any one of them.</summary>
public static class FaultTolerance
{
    /// <summary>The code of the warning.</summary>
    public const string Code = "availability.too-few-nodes";

    /// <summary>The cause and the next step, or null if any single node may fail.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="voters">The number of voters, including those that have not registered yet.</param>
    public static string? WhyNone(ClusterState state, int voters)
    {
        const string Start = "the cluster cannot survive a failure yet: ";
        const string Join = "with 'patroni-raft token' and 'patroni-raft join'";
        int witnesses = state.Peers.Values.Count(static peer => peer.Kind == PeerKind.Witness);
        return voters switch
        {
            1 => $"{Start}it has one voter; add two nodes, or a node and a witness, {Join}",
            2 => $"{Start}it has two voters, and the loss of either one loses the quorum; add a node{(witnesses == 0 ? " or a witness" : "")} {Join}",
            > 2 when voters - witnesses < 2 => $"{Start}only one voter has PostgreSQL; add a node {Join}",
            _ => null,
        };
    }

    /// <summary>The problem of voters with the same host address, or null. Loopback addresses mean a test cluster.</summary>
    public static MemberProblem? SharedHost(ClusterState state) => SharedHost(
        from peer in state.Peers.Values
        let host = MachineOf(peer)
        where !peer.IsNonVoter && host is not null
        select (peer.Name.Value, host));

    /// <summary>The host of a node's Raft address; null for a loopback address.</summary>
    public static string? MachineOf(Peer peer) =>
        peer.RaftAddress[..Math.Max(0, peer.RaftAddress.LastIndexOf(':'))] is { Length: > 0 } host && !IsLoopback(host) ? host : null;

    /// <summary>Whether a host is written as a loopback address. Names are not resolved.</summary>
    public static bool IsLoopback(string host) =>
        host is "localhost" or "::1" or "[::1]" || host.StartsWith("127.", StringComparison.Ordinal);

    /// <summary>The problem of the first address that several voters have, or null.</summary>
    public static MemberProblem? SharedHost(IEnumerable<(string Voter, string Host)> addresses) => addresses
        .GroupBy(static address => address.Host, static address => address.Voter)
        .Where(static voters => voters.Count() > 1)
        .Select(static voters => new MemberProblem(ProblemCodes.SharedHost, $"{string.Join(", ", voters)} share the host "
            + $"{voters.Key}, and would fail together; give each voter its own machine"))
        .FirstOrDefault();
}
