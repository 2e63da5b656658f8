using System.Collections.Immutable;
using System.Text.Json;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>The parameters of a major upgrade and of its check.</summary>
/// <param name="To">The new major version.</param>
/// <param name="Reserve">The standby that keeps the old version; null lets the planner choose.</param>
/// <param name="NoReserve">Upgrade every standby, so that no rollback is possible after the commit.</param>
/// <param name="BinDir">The directory of the new programs on every node; null for the usual places.</param>
/// <param name="Timeout">How long each step up to the start of the new primary may take, in seconds; null for 30 minutes without progress.</param>
/// <param name="From">The old major version. The planner fills it in.</param>
public sealed record UpgradeParameters(int To, string? Reserve = null, bool NoReserve = false, string? BinDir = null, double? Timeout = null, int From = 0)
{
    /// <summary>The kinds of the operations.</summary>
    public const string Kind = "upgrade", CheckKind = "upgrade-check";

    /// <summary>The parameters of a running upgrade or check, or null.</summary>
    public static UpgradeParameters? Of(Operation? operation) => operation is { Kind: Kind or CheckKind }
        ? JsonSerializer.Deserialize(operation.Parameters, OperationParameters.Default.UpgradeParameters)
        : null;
}

/// <summary>What the cluster state alone says about a request for a major upgrade. The members check the rest.</summary>
internal static class UpgradeRequest
{
    /// <summary>Why the cluster cannot change its version at present, or null.</summary>
    public static string? WhyNotNow(ClusterState state) => state switch
    {
        { Following: not null } => "this is a standby cluster. Upgrade the remote cluster, and then create this cluster again; see docs/upgrades.md",
        { Settings.Pause: true } => "the cluster is paused; run 'patroni-raft resume'",
        { Handover.ScheduledAtUnixMs: not null } => "a switchover is scheduled; cancel it with 'patroni-raft flush CLUSTER switchover'",
        { Handover: not null } => "a switchover or failover was requested",
        _ => null,
    };

    /// <summary>Why the agents cannot work together, or null. An older agent cannot read the manifest.</summary>
    public static string? WhyMixed(ClusterState state) => state.FeatureLevel < FeatureLevels.CompressedManifestLevel
        ? "the agents have different versions. Upgrade every agent first; 'patroni-raft list' names the older ones"
        : null;

    /// <summary>Why a member cannot take part, or null.</summary>
    public static string? WhyNotReady(ClusterState state, int from)
    {
        foreach (Peer peer in state.Peers.Values.Where(static peer => peer.Kind == PeerKind.Data))
        {
            Member? member = state.Members.GetValueOrDefault(peer.Name);
            string? why = member is null ? $"the agent of {peer.Name} has never reported" : MemberProgress.WhyUnhealthy(state, member);
            if (why is not null) return $"{why}. Repair the member, or remove it with 'patroni-raft raft remove {peer.Name}'";
            if (member!.Report.ServerVersion / 10_000 != from) return $"{peer.Name} does not report PostgreSQL {from}";
            if (member.Report.Findings.Has(ProblemCodes.Archiving))
                return $"WAL archiving fails on {peer.Name}, so the old version's archive would stay incomplete. Repair archive_command";
        }
        return WhyMixed(state);
    }

    /// <summary>The standbys that could take over, and could therefore be the reserve. The best reserve comes first.</summary>
    public static ImmutableArray<NodeName> Candidates(ClusterState state) =>
    [
        .. state.Members.Values
            .Where(member => member.Name != state.Leader && member.Report.IsStreaming && Fitness.WhyDeclines(member.Report) is null)
            .OrderBy(member => state.Sync.Contains(member.Name, member.Report.Incarnation))
            .ThenBy(member => state.Members.Values.Any(other => other.Report.Tags.ReplicateFrom == member.Name))
            .ThenByDescending(static member => member.Name)
            .Select(static member => member.Name),
    ];

    /// <summary>The standbys that move to the new version at once.</summary>
    public static Member[] Standbys(ClusterState state, UpgradeParameters parameters) =>
        [.. state.Members.Values.Where(member => member.Name != state.Leader && member.Name.Value != parameters.Reserve)];

    public static IEnumerable<string> Describe(ClusterState state, UpgradeParameters parameters)
    {
        yield return $"Stop PostgreSQL {parameters.From} on {state.Leader}. Writes fail, or wait in the configured poolers";
        yield return $"Run pg_upgrade --link on {state.Leader}. Up to here, any failure restarts PostgreSQL {parameters.From} and loses nothing";
        yield return $"Commit the upgrade, and start PostgreSQL {parameters.To} on {state.Leader}. Writes resume";
        if (Standbys(state, parameters) is [_, ..] standbys)
            yield return $"Upgrade {string.Join(", ", standbys.Select(static member => member.Name))} from the local files, or else by a new clone";
        if (parameters.Reserve is { } reserve)
            yield return $"Keep {reserve} stopped on PostgreSQL {parameters.From} as the reserve, until 'upgrade finish' or 'upgrade rollback'";
        yield return "Rebuild the planner statistics";
    }

    public static IEnumerable<string> Warnings(ClusterState state, UpgradeParameters parameters)
    {
        if (parameters.Reserve is null) yield return "without a reserve standby, only a backup leads back to the old version after the commit";
        else if (Candidates(state).Length == 1)
            yield return $"no failover is possible until 'upgrade finish', because {parameters.Reserve} is the only candidate";
        foreach (string change in RemovedParameters.Translate(state.Settings.Document, parameters.To).Report) yield return change;
    }
}
