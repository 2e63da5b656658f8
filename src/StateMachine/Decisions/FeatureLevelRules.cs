using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using static Patroni.Raft.StateMachine.Values.FeatureLevels;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// Raises the cluster's feature level. Every log begins at level 1, and a stored cluster can be at any released level.
/// Below <see cref="OldestActiveLevel"/>, a node only fences and raises the level, so no other rule knows those levels.
/// </summary>
public static class FeatureLevelRules
{
    /// <summary>The cause of a refused rolling upgrade, and the next step.</summary>
    /// <param name="old">The members whose last report is from before the previous release.</param>
    public static string Advice(IEnumerable<NodeName> old) =>
        $"a version before {PreviousRelease} last ran on {string.Join(", ", old)}. Upgrade every agent to {PreviousRelease} first, and "
        + "remove the members that stay down. Alternatively, stop all agents and upgrade them together. See CHANGELOG.md";

    /// <summary>Whether this node needs <see cref="RaftObservation.AgentLevels"/>.</summary>
    public static bool NeedsAgentLevels(ClusterState state, bool leadsGroup) =>
        IsHeldByOldReports(state) || (leadsGroup && state.FeatureLevel < SupportedFeatureLevel && Witnesses(state).Any());

    /// <summary>The raise that is due, or null. Afterwards, an agent that does not support the new level refuses the log.</summary>
    internal static Command? Due(NodeObservation world)
    {
        ClusterState state = world.State;
        if (!world.HasCaughtUp || state.FeatureLevel >= SupportedFeatureLevel) return null;
        if (state.HasActiveLevel)
        {
            bool isUpgraded = !OlderMembers(state).Any()
                && Witnesses(state).All(name => name == world.Self
                    || world.Raft.AgentLevels?.GetValueOrDefault(name) >= SupportedFeatureLevel);
            return world.Raft.LeadsGroup && state.Leadership is Led && isUpgraded ? new RaiseFeatureLevel(SupportedFeatureLevel) : null;
        }

        // The previous release knows this command, and may still be the Raft leader.
        if (!IsHeldByOldReports(state)) return new RaiseFeatureLevel(state.Peers.IsEmpty ? SupportedFeatureLevel : OldestActiveLevel);
        // A node that is cut off hears no older agent either, so only the Raft leader takes silence for absence.
        return world.Raft is { LeadsGroup: true, AgentLevels: not null } && OlderAgents(world).IsEmpty ? new RaiseStoredLevel() : null;
    }

    /// <summary>
    /// An older agent cannot read <see cref="RaiseStoredLevel"/>, and may have the primary. This agent gives way, because as
    /// the Raft leader it would not end leases and elections.
    /// </summary>
    internal static Decision? BesideOlderAgents(NodeView view) =>
        view.Observed.HasCaughtUp && IsHeldByOldReports(view.State) && OlderAgents(view.Observed) is { IsEmpty: false } older
            ? Decision.Do(NodeRule.RaftOlderAgents,
                $"this version cannot run beside the older agent on {string.Join(", ", older)}, because {Advice(OldReports(view.State))}",
                new EndAgent(true))
            : null;

    /// <summary>Names the nodes for which the cluster keeps its level, once another member has been upgraded.</summary>
    internal static MemberProblem? Problem(ClusterState state)
    {
        if (state.FeatureLevel >= SupportedFeatureLevel
            || !state.Members.Values.Any(static member => member.Report.FeatureLevel >= SupportedFeatureLevel)) return null;
        string awaited = string.Join(", ", OlderMembers(state));
        // The state does not have the versions of witnesses, but nothing else can keep the level of a cluster with a leader.
        if (awaited.Length == 0 && state.Leadership is Led && Witnesses(state).Any())
            awaited = $"every witness ({string.Join(", ", Witnesses(state))})";
        return awaited.Length == 0 ? null : new(ProblemCodes.FeatureLevel,
            $"the safety rules and features of level {SupportedFeatureLevel} are off until the new agent runs on "
            + $"{awaited}; upgrade and start each missing agent, or remove a lost node with 'patroni-raft raft remove NAME'");
    }

    private static bool IsHeldByOldReports(ClusterState state) => !state.HasActiveLevel && OldReports(state).Any();

    private static IEnumerable<NodeName> OldReports(ClusterState state) =>
        state.Members.Values.Where(static member => member.Report.FeatureLevel < OldestActiveLevel).Select(static member => member.Name);

    private static ImmutableArray<NodeName> OlderAgents(NodeObservation world) =>
        [.. world.Raft.AgentLevels?.Where(static agent => agent.Value < SupportedFeatureLevel).Select(static agent => agent.Key) ?? []];

    private static IEnumerable<NodeName> OlderMembers(ClusterState state) =>
        from peer in state.Peers.Values
        where peer.Kind == PeerKind.Data && !(state.Members.GetValueOrDefault(peer.Name)?.Report.FeatureLevel >= SupportedFeatureLevel)
        select peer.Name;

    private static IEnumerable<NodeName> Witnesses(ClusterState state) =>
        state.Peers.Values.Where(static peer => peer.Kind == PeerKind.Witness).Select(static peer => peer.Name);
}
