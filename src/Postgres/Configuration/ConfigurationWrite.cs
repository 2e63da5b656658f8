using System.Collections.Immutable;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>Outcome of writing the configuration.</summary>
public abstract record ConfigurationWrite
{
    private ConfigurationWrite() { }
    /// <summary>The files are as they should be.</summary>
    /// <param name="ChangedFiles">Paths that changed; empty when there is nothing to do.</param>
    /// <param name="UpstreamNeedsRestart">Version 12 reads primary_conninfo and primary_slot_name only at a start.</param>
    public sealed record Written(ImmutableArray<string> ChangedFiles, bool UpstreamNeedsRestart) : ConfigurationWrite
    {
        /// <summary>
        /// Whether a running server must be told. What needs a restart is seen in <c>InstanceStatus.PendingRestart</c> afterwards.
        /// </summary>
        public bool NeedsReload => !ChangedFiles.IsEmpty;
        /// <summary>Whether the former pg_hba.conf was left for the agent's next login, see <see cref="ConfiguredRole.Primary"/>.</summary>
        public bool KeepsAccess { get; init; }
    }
    /// <summary>Nothing, or not everything, was written.</summary>
    public sealed record Refused(string Reason) : ConfigurationWrite;
}
