using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>
/// How many hosts can fail together, including the primary's, so that a member can still be elected. A Raft quorum may
/// survive more.
/// </summary>
/// <param name="Settings">The dynamic configuration.</param>
/// <param name="DataVoters">The number of voters with PostgreSQL.</param>
public sealed record FailoverLimit(DynamicConfiguration Settings, int DataVoters)
{
    /// <summary>The limit of a cluster with its present voters.</summary>
    public static FailoverLimit Of(ClusterState state) =>
        new(state.Settings, state.Peers.Values.Count(static peer => peer is { IsNonVoter: false, Kind: PeerKind.Data }));

    /// <summary>The number of failures.</summary>
    public int Failures => Math.Max(0, Settings.SynchronousMode == SynchronousMode.Off || Settings.IsStandbyCluster
        ? DataVoters - 1
        : Math.Min(DataVoters - 1, Settings.SynchronousNodeCount));

    /// <summary>How to tolerate as many failures as the quorum does; null if the cluster already does.</summary>
    public string? HowToReach(int quorumFailures) =>
        quorumFailures <= Failures ? null
        : quorumFailures >= DataVoters ? "add a node with PostgreSQL"
        : $"set synchronous_node_count to {quorumFailures}";
}
