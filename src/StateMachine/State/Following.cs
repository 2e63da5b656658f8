using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>
/// That the cluster follows a primary outside of it, or is about to. While it does, timelines are made elsewhere: nothing of it may be writable, nobody is
/// promoted, and a timeline that the log does not know is no reason to doubt anybody's data. It is a matter of the log, not of the configuration alone,
/// because a primary must have stopped before.
/// </summary>
/// <param name="RequestIndex">Log index of the configuration that asked for it; its identity.</param>
public sealed record Following(long RequestIndex)
{
    /// <summary>Whether it has begun. Until then the cluster's own primary writes on, until it has stopped cleanly.</summary>
    public bool HasBegun { get; init; }

    /// <summary>The timeline that the cluster's own primary wrote last; unknown (0) when it never had one.</summary>
    public TimelineId LastTimeline { get; init; }

    /// <summary>
    /// The first timeline that the cluster created by a promotion since it last followed another; null if there is none, and below
    /// feature level 8.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public TimelineId? FirstOwnTimeline { get; init; }

    /// <summary>Where the shutdown checkpoint of that primary begins, hence the end of everything it acknowledged; 0/0 when there was none.</summary>
    public Lsn<CheckpointStart> ShutdownLsn { get; init; }

    /// <summary>The members' data from before an unfinished rebuild; null if there is no such rebuild, and below feature level 8.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<SyncMember>? Discarded { get; init; }

    /// <summary>Whether a primary of this cluster was demoted for it, so that another cluster can wait for its last WAL.</summary>
    [JsonIgnore] public bool HasEnd => ShutdownLsn.IsValid;
}
