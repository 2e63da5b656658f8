using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Node;

/// <summary>The Raft group's figures in the terms of the API.</summary>
internal static class RaftViews
{
    public static RaftView Of(RaftStatus figures) => new(
        figures.IsLeader ? "leader" : figures.Leader is null && !figures.IsNonVoter ? "candidate" : "follower",
        figures.Term, figures.CommitIndex, figures.AppliedIndex,
        figures.Leader is { } leader ? RaftAddress.Format(leader) : "", figures.Members.Length, figures.LeadershipChanges)
    { IsNonVoter = figures.IsNonVoter };

    public static RaftIdentity Identity(RaftNode raft, NodeConfiguration node) => new(
        raft.ClusterId == Guid.Empty ? "" : raft.ClusterId.ToString(), raft.Generation, RaftAddress.Format(raft.SelfEndPoint), node.Name.Value, node.Scope);

    public static IReadOnlyList<RaftMemberView> Members(RaftStatus figures, ClusterState state) => [.. figures.Members.Select(member =>
    {
        string address = RaftAddress.Format(member.EndPoint);
        Peer? peer = state.Peers.Values.FirstOrDefault(p => p.RaftAddress == address);
        return new RaftMemberView(peer?.Name.Value ?? "", address, member.IsLeader, peer?.ApiUrl ?? "", peer?.Kind == PeerKind.Data,
            member.IsSelf ? 0 : (long?)member.LastHeard?.TotalMilliseconds);
    })];

    /// <summary>A node that is changing its vote is listed among the voters for as long as it has the vote.</summary>
    public static IReadOnlyList<RaftMemberView> NonVoters(RaftNode raft, ClusterState state)
    {
        HashSet<string> voters = [.. raft.Members.Select(RaftAddress.Format)];
        return [.. state.Peers.Values.Where(peer => peer.IsNonVoter && !voters.Contains(peer.RaftAddress)).Select(peer =>
            new RaftMemberView(peer.Name.Value, peer.RaftAddress, false, peer.ApiUrl, true, (long?)raft.SinceFed(peer.RaftAddress)?.TotalMilliseconds))];
    }
}
