using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>What the processes and files of a standby show about its recovery. None of it needs an SQL connection.</summary>
public sealed record RecoveryView
{
    /// <summary>Nothing is known.</summary>
    public static RecoveryView None { get; } = new();

    /// <summary>Whether the startup process has found nothing to replay for a moment. Only the timing of decisions depends on this estimate.</summary>
    public bool IsIdle { get; init; }

    /// <summary>The end of the local WAL of a standby that has no upstream and does not tell it through SQL; null when it is not known.</summary>
    public LocalWalEnd? End { get; init; }

    /// <summary>How far the WAL receiver of a standby that cannot be queried has flushed; null when none streams.</summary>
    public Lsn? Streamed { get; init; }

    /// <summary>For how long the running <c>restore_command</c> has delivered nothing, in milliseconds; 0 when none runs.</summary>
    public long RestoreSilentMs { get; init; }

    /// <summary>For how long one call of <c>restore_command</c> has followed the other, in milliseconds; 0 when none runs.</summary>
    public long RestoreBusyMs { get; init; }

    /// <summary>Since when PostgreSQL runs without its <c>restore_command</c>, in CLOCK_BOOTTIME milliseconds; null while it has the command.</summary>
    public long? WithoutArchiveSinceMs { get; init; }

    /// <summary>How often PostgreSQL was restarted without its <c>restore_command</c> since it last streamed or ran as a primary.</summary>
    public int StartsWithoutArchive { get; init; }

    /// <summary>The only timeline that PostgreSQL follows until its next start; unknown (0) when it follows the latest.</summary>
    public TimelineId FixedTimeline { get; init; }

    /// <summary>Whether <c>pg_wal</c> has the history file of a later timeline than the data's, and no WAL of any later timeline.</summary>
    public bool HasStrayHistory { get; init; }

    /// <summary>
    /// Where the timeline <see cref="PresentData.NewestWal"/> begins, if PostgreSQL is stopped and has only the history
    /// file of that timeline; otherwise null.
    /// </summary>
    public TimelineFork? UnreachedFork { get; init; }

    /// <summary>
    /// What this look found in the WAL files; null if it has not read them. See <see cref="Effects.ReadWal"/>.
    /// </summary>
    public ReadableWal? Readable { get; init; }
}

/// <summary>The end of the last WAL record with a valid checksum in <c>pg_wal</c>. A promotion replays all WAL up to it, or fails.</summary>
/// <param name="Timeline">The timeline of that record.</param>
/// <param name="Lsn">The position.</param>
/// <param name="History">The history of the timeline, oldest first.</param>
public sealed record LocalWalEnd(TimelineId Timeline, Lsn<ProvenEnd> Lsn, ImmutableArray<TimelineFork> History);

/// <summary>How far recovery can get with the files in <c>pg_wal</c>, from the position that it has reached.</summary>
/// <param name="Timeline">The timeline of the file with the last complete record.</param>
/// <param name="End">The end of that record.</param>
/// <param name="NextRecordEnd">
/// Where the following, incomplete record would end according to its header; null without a valid header.
/// </param>
public sealed record ReadableWal(TimelineId Timeline, Lsn End, Lsn? NextRecordEnd)
{
    /// <summary>Why the files could not be read, in which case the other values mean nothing; otherwise null.</summary>
    public string? Failure { get; init; }

    /// <summary>
    /// Whether any file may hold a complete record of a later timeline than the replayed one, also one that recovery
    /// would not reach.
    /// </summary>
    public bool HasLaterTimeline { get; init; }

    /// <summary>
    /// The end of the replayed timeline's own files, if the reading ends before the fork to a later timeline; otherwise
    /// invalid. A WAL receiver fetches the segment with the fork again under the later timeline's name, and recovery
    /// prefers that file even if it is incomplete.
    /// </summary>
    public Lsn HiddenEnd { get; init; }

    /// <summary>What the upstream has of the segment with <see cref="End"/>. It is asked only about a gap.</summary>
    public UpstreamCopy UpstreamCopy { get; init; }

    /// <summary>Whether the files hold every complete record up to a received position.</summary>
    public bool Reaches(Lsn received) => End >= received || NextRecordEnd > received;
}

/// <summary>How the upstream's copy of a WAL segment compares with a standby's.</summary>
public enum UpstreamCopy
{
    /// <summary>The upstream has not answered.</summary>
    Unknown,
    /// <summary>It has all valid WAL that the standby's file has.</summary>
    Same,
    /// <summary>It is missing, or it differs.</summary>
    Lost,
}
