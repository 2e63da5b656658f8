using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Whether a primary outlives an election of the Raft group. The log judges timings by the usual <c>raft.election_timeout</c>, because every node must come to
/// the same verdict; how long the group really waits stands in the nodes' files.
/// </summary>
public static class TimingCheck
{
    /// <summary>Why a change of the dynamic configuration is refused, or null.</summary>
    /// <param name="node">This node.</param>
    /// <param name="configJson">The configuration that the change leads to.</param>
    /// <param name="before">The configuration before it; a lease that does not get shorter does not prevent other changes.</param>
    public static string? WhyRefused(NodeConfiguration node, string configJson, DynamicConfiguration before) =>
        DynamicConfiguration.Parse(configJson).Configuration is { } after && after.TtlMs < before.TtlMs && WhyTooShort(node, after) is { } reason
            ? $"ttl: {reason}; the configuration is left as it is"
            : null;

    /// <summary>
    /// What keeps a first node from its start. A node that belongs to a group, or is to be added to one, has the timings in force there, whatever its own file
    /// says for a new cluster: it starts, and tells when they are too short (<see cref="Trouble"/>).
    /// </summary>
    /// <param name="node">The node.</param>
    public static IReadOnlyList<ConfigurationProblem> OfFirstStart(NodeConfiguration node)
    {
        if (node.Postgresql is not { } local || !node.Raft.Join.IsEmpty || IsInUse(node.Raft.DataDirectory)) return [];
        // Data that are adopted bring their configuration along.
        string first = DynamicConfigurationCache.Read(local.DataDirectory).Json ?? node.Bootstrap.DynamicJson;
        return WhyTooShort(node, DynamicConfiguration.ReadAccepted(first)) is { } reason
            ? [node.ProblemAt("bootstrap.dcs.ttl", reason, ConfigurationProblemKind.Conflict)]
            : [];
    }

    /// <summary>What operators must know of a node whose group may elect more slowly than the lease in force allows; null when it is not so.</summary>
    /// <param name="node">The node.</param>
    /// <param name="state">The replicated state.</param>
    public static string? Trouble(NodeConfiguration node, ClusterState state) =>
        state.Config.Version != 0 ? WhyTooShort(node, state.Settings) : null;

    private static string? WhyTooShort(NodeConfiguration node, DynamicConfiguration dynamic)
    {
        long upperMs = (long)node.Raft.ElectionTimeoutUpper.TotalMilliseconds;
        return LeaseTimings.Fit(dynamic.TtlMs, dynamic.LoopWaitMs, dynamic.RetryTimeoutMs, upperMs) is not null
            ? null
            : $"a ttl of {SettingHints.Seconds(dynamic.TtlMs)} s is too short: the primary could lose its lease during a Raft election, which takes up to "
                + $"twice {SettingHints.Seconds(upperMs)} s (raft.election_timeout of {node.Name}); set a longer ttl";
    }

    /// <summary>Whether the node has been started before; what cannot be seen is not judged.</summary>
    private static bool IsInUse(string directory)
    {
        try
        {
            return Directory.EnumerateFileSystemEntries(directory).Any();
        }
        catch (DirectoryNotFoundException)
        {
            return false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return true;
        }
    }
}
