using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The member's WAL backlog: the files that it keeps until they are in the archive.</summary>
public sealed record ArchiveObservation
{
    /// <summary>Nothing is known.</summary>
    public static ArchiveObservation None { get; } = new();

    /// <summary>The database system that the files belong to; 0 before the first look.</summary>
    public ulong SystemIdentifier { get; init; }
    /// <summary>Whether the files were listed after the member had ceased to be a primary.</summary>
    public bool IsCollected { get; init; }
    /// <summary>The segments and history files in the backlog.</summary>
    public WalSet Held { get; init; }
    /// <summary>The number of files that this member is to archive, including backup history files and partial segments.</summary>
    public int Due { get; init; }
    /// <summary>Since when files have been due, in CLOCK_BOOTTIME milliseconds; null while none is.</summary>
    public long? DueSinceMs { get; init; }
    /// <summary>The files that the member knows to be archived.</summary>
    public WalSet Archived { get; init; }
    /// <summary>The files that the member was to keep or to archive, but does not have.</summary>
    public WalSet Missing { get; init; }
    /// <summary>The files whose archiving has failed repeatedly, and that could not be found in the archive.</summary>
    public WalSet Refused { get; init; }
    /// <summary>The files for which an <c>archive_command</c> is running.</summary>
    public WalSet Running { get; init; }
    /// <summary>Since when no due file has been archived, in CLOCK_BOOTTIME milliseconds.</summary>
    public long ProgressMs { get; init; }
    /// <summary>The error of the last attempt; empty after a success.</summary>
    public string Failure { get; init; } = "";
    /// <summary>Whether a rewind or a re-clone waits, because the backlog cannot be moved out of the data directory.</summary>
    public bool BlocksAction { get; init; }
    /// <summary>Whether a rewind or a re-clone waits without a limit for a running <c>archive_command</c>.</summary>
    public bool AwaitsCall { get; init; }
}

/// <summary>A call of <c>restore_command</c> by which the agent asks whether the archive has a file.</summary>
/// <param name="File">The file.</param>
/// <param name="BeganMs">When the call began, in CLOCK_BOOTTIME milliseconds.</param>
public sealed record ArchiveProbe(SegmentRange File, long BeganMs)
{
    /// <summary>When the call ended; null while it runs.</summary>
    public long? EndedMs { get; init; }
    /// <summary>Whether the archive has the file; null without an answer.</summary>
    public bool? IsFound { get; init; }
}
