using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>What becomes of a changed configuration, dynamic or local, that a node has not taken yet.</summary>
public enum ConfigurationStep
{
    /// <summary>Nothing, or not now; looked at again at the next turn.</summary>
    Later,
    /// <summary>There is no cluster yet, and so nothing but the node's own file: the agent takes that.</summary>
    File,
    /// <summary>The agent takes its settings. PostgreSQL gets its files when it is started.</summary>
    Settings,
    /// <summary>The same, and the files of the running PostgreSQL are written and it is told.</summary>
    Files,
}

/// <summary>Which configuration a node has taken, and when it takes the next.</summary>
/// <param name="Version">Version of the dynamic configuration that is in force; null when it has to be taken again.</param>
/// <param name="HasCopies">Whether PostgreSQL holds logical slots that it copied from the primary.</param>
/// <param name="DueMs">Not tried before, CLOCK_BOOTTIME milliseconds.</param>
public sealed record ConfigurationWatch(long? Version, bool HasCopies, long DueMs)
{
    /// <summary>How long a change that could not be written waits until it is tried again, milliseconds.</summary>
    public const long RetryMs = 5_000;

    /// <summary>A starting agent.</summary>
    public static ConfigurationWatch None { get; } = new(null, false, 0);

    /// <summary>Version of the dynamic configuration and number of the node's own file that were taken last, also when they are to be taken again.</summary>
    public (long Version, long File) Taken { get; init; } = (-1, 0);

    /// <summary>Something was changed that belongs to it: a local file, or how PostgreSQL runs.</summary>
    public ConfigurationWatch Again() => Version is null ? this : this with { Version = null };

    /// <summary>It could not be written. Nobody would ask for it a second time, so it is tried again.</summary>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public ConfigurationWatch Failed(long nowMs) => this with { Version = null, DueMs = nowMs + RetryMs };

    /// <summary>
    /// Copies of logical slots that are wanted no more only PostgreSQL can drop, by copying that there is none on the primary: it goes on copying for so long.
    /// They would keep WAL for ever. Who streams from a replica cannot copy: there they go with the next restart.
    /// </summary>
    /// <param name="hasCopies">Whether there are some, by a look at PostgreSQL.</param>
    /// <param name="copiesSlots">Whether PostgreSQL was told to copy.</param>
    public ConfigurationWatch Observe(bool hasCopies, bool copiesSlots) =>
        hasCopies == HasCopies ? this : this with { HasCopies = hasCopies, Version = hasCopies == copiesSlots ? Version : null };

    /// <summary>Whether PostgreSQL is to copy logical slots, though none is wanted any more.</summary>
    /// <param name="followsPrimary">Whether this node may stream from the primary only.</param>
    /// <param name="state">The applied state.</param>
    public bool KeepsCopying(bool followsPrimary, ClusterState state) => HasCopies && followsPrimary && !state.Settings.IsStandbyCluster;

    /// <summary>What to do now.</summary>
    /// <param name="self">This node.</param>
    /// <param name="state">The applied state.</param>
    /// <param name="lease">The lease that is proven; null for none.</param>
    /// <param name="server">PostgreSQL, by a look that nothing done here is newer than.</param>
    /// <param name="data">The data directory.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public ConfigurationStep Next(NodeName self, ClusterState state, HeldLease? lease, ServerView server, DataView data, long nowMs)
    {
        if (Version == state.Config.Version || nowMs < DueMs || server is ServerRemnants) return ConfigurationStep.Later;
        // Whoever corrects a file waits for the bootstrap that failed by it.
        if (state.SystemIdentifier == 0) return server is ServerStopped && data is not PresentData ? ConfigurationStep.File : ConfigurationStep.Later;
        // Between election and promotion nothing may come before the report of the promotion.
        if (state.Leadership is Elected { Lease: var elected } && elected.Holder == self && server is not ServerStopped) return ConfigurationStep.Later;
        // What may have to be fenced is judged first, and nothing holds that up.
        if (lease is null && (ServerFacts.RunsAsPrimary(server) || server is ServerUnresponsive)) return ConfigurationStep.Later;
        return server is ServerStopped || data is not PresentData ? ConfigurationStep.Settings : ConfigurationStep.Files;
    }
}
