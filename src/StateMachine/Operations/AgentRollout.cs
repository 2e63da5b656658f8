using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>
/// Decides which agent restarts next, so that all agents run one version. The running versions are the only progress.
/// The rollout therefore stores nothing, works with agents of the previous release, and can be repeated at any point.
/// </summary>
/// <param name="state">The cluster.</param>
/// <param name="ready">The version of each agent that has answered and is ready. The state has no versions of witnesses.</param>
/// <param name="target">The version that all agents must run, which is the version of this program.</param>
public sealed class AgentRollout(ClusterState state, IReadOnlyDictionary<NodeName, string> ready, string target)
{
    /// <summary>
    /// The running agents with an older version, in the order of their restarts. A new version that does not start
    /// costs least on a witness, and most on the leader.
    /// </summary>
    public ImmutableArray<NodeVersion> Older => [.. Running.Where(agent => AgentVersions.IsOlder(agent.Version, target))];

    /// <summary>The feature level of the cluster.</summary>
    public int FeatureLevel => state.FeatureLevel;

    /// <summary>Whether the cluster raises its level when all agents run the target. Older agents then refuse the log.</summary>
    public bool EndsDowngrade => state.FeatureLevel < FeatureLevels.SupportedFeatureLevel;

    private IEnumerable<Peer> Nodes =>
        state.Peers.Values.OrderBy(peer => (peer.Kind != PeerKind.Witness, peer.Name == state.Leader));

    private IEnumerable<NodeVersion> Running =>
        from peer in Nodes
        let version = VersionOf(peer)
        where !string.IsNullOrEmpty(version)
        select new NodeVersion(peer.Name, version);

    /// <summary>The next step.</summary>
    /// <param name="restarted">The agents that have answered with the target version after their restart.</param>
    public RolloutStep Next(IReadOnlySet<NodeName> restarted)
    {
        if (Running.FirstOrDefault(agent => AgentVersions.IsOlder(target, agent.Version)) is { } newer)
            return new RolloutStep.NewerAgent(newer);
        if (state.Leadership is not Led) return new RolloutStep.NoLeader();
        if (Nodes.Select(WhyUnhealthy).FirstOrDefault(static why => why is not null) is { } unhealthy)
            return new RolloutStep.Unhealthy(unhealthy);
        // The health in such a report is that of the former agent.
        if (Older.FirstOrDefault(agent => restarted.Contains(agent.Node)) is { } silent)
            return new RolloutStep.Unhealthy($"the new agent of {silent.Node} has not reported yet");
        if (Older is [var next, ..])
        {
            return state.Backups?.Open is { } run && run.Owner == next.Node
                ? new RolloutStep.AwaitBackup(run)
                : new RolloutStep.Restart(next.Node);
        }
        return EndsDowngrade && restarted.Count > 0 ? new RolloutStep.AwaitRaise() : new RolloutStep.Finished();
    }

    private string? VersionOf(Peer peer) => peer.Kind == PeerKind.Witness
        ? ready.GetValueOrDefault(peer.Name)
        : state.Members.GetValueOrDefault(peer.Name) is { Presence: MemberPresence.Alive } member ? member.Report.AgentVersion : null;

    private string? WhyUnhealthy(Peer peer)
    {
        if (!ready.ContainsKey(peer.Name)) return $"the agent of {peer.Name} does not respond, or is not ready";
        if (peer.Kind == PeerKind.Witness) return null;
        return state.Members.GetValueOrDefault(peer.Name) is { } member
            ? MemberProgress.WhyUnhealthy(state, member)
            : $"the agent of {peer.Name} is not reporting";
    }
}

/// <summary>The version that the agent of a node runs.</summary>
/// <param name="Node">A member or a witness.</param>
/// <param name="Version">The version of its agent.</param>
public sealed record NodeVersion(NodeName Node, string Version);

/// <summary>A decision of <see cref="AgentRollout"/>.</summary>
public abstract record RolloutStep
{
    /// <summary>Restart the agent of this node.</summary>
    /// <param name="Node">A member or a witness.</param>
    public sealed record Restart(NodeName Node) : RolloutStep;

    /// <summary>No agent may restart, because the cluster could not spare it.</summary>
    /// <param name="Cause">Names the node and its fault.</param>
    public sealed record Unhealthy(string Cause) : RolloutStep;

    /// <summary>The next restart would discard the work of a backup or a verification.</summary>
    /// <param name="Run">The open run of the next agent.</param>
    public sealed record AwaitBackup(BackupRun Run) : RolloutStep;

    /// <summary>No agent may restart before an election has ended.</summary>
    public sealed record NoLeader : RolloutStep;

    /// <summary>The target is not the newest version in the cluster.</summary>
    /// <param name="Agent">An agent with a newer version.</param>
    public sealed record NewerAgent(NodeVersion Agent) : RolloutStep;

    /// <summary>All agents run the target, and the cluster is about to raise its feature level.</summary>
    public sealed record AwaitRaise : RolloutStep;

    /// <summary>All agents run the target.</summary>
    public sealed record Finished : RolloutStep;
}
