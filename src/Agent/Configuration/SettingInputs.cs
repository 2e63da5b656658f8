using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Everything from which the <see cref="SettingsResolver"/> derives the settings of a node.</summary>
/// <param name="Node">The node's own configuration.</param>
/// <param name="Dynamic">The dynamic configuration.</param>
/// <param name="Facts">The state of the cluster. The default describes a node that is not a member yet.</param>
public sealed record SettingInputs(NodeConfiguration Node, DynamicConfiguration Dynamic, ClusterFacts Facts = default)
{
    /// <summary>The inputs of a member.</summary>
    public static SettingInputs Of(NodeConfiguration node, ClusterState state) =>
        new(node, state.Settings, ClusterFacts.Of(node, state));
}

/// <summary>The parts of the cluster state that change a member's settings without a change of the configuration.</summary>
/// <param name="HasLostTlsFiles">The cluster requires TLS, and the node has no certificate at present.</param>
/// <param name="IsStandbyLeader">The member leads a standby cluster.</param>
/// <param name="FormerRestoreCommand">The command of a removed <c>standby_cluster</c>, until the promotion.</param>
/// <param name="ClonesFromBackup">The repository has a backup from which a replica can be made.</param>
/// <param name="SendsCascadeFeedback">A cascading replica keeps copies of logical slots.</param>
public readonly record struct ClusterFacts(
    bool HasLostTlsFiles, bool IsStandbyLeader, string? FormerRestoreCommand, bool ClonesFromBackup, bool SendsCascadeFeedback)
{
    /// <summary>The facts for a member.</summary>
    public static ClusterFacts Of(NodeConfiguration node, ClusterState state) => new(
        node.Tls is null && TlsRequirement.IsRecorded(state),
        state.IsStandbyCluster && state.Leader == node.Name,
        ArchivedWalRules.FormerRestoreCommand(state),
        BackupRules.CanCloneFromBackup(state),
        FeedCascades.NeedsFeedback(state, node.Name));
}
