using Patroni.Raft.StateMachine.Members;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>Details of the last look at PostgreSQL.</summary>
public sealed record PostgresObservation
{
    /// <summary>When the look at the instance began, CLOCK_BOOTTIME milliseconds.</summary>
    public required long LookedMs { get; init; }
    /// <summary>Start of the postmaster that answers, in Unix microseconds; 0 when none does.</summary>
    public long PostmasterStartUnixUs { get; init; }
    /// <summary>
    /// Whether PostgreSQL is not known to listen as it is configured: it takes another port or address only when it is started again, and is reached until then
    /// where it was.
    /// </summary>
    public bool ListensAsBefore { get; init; }
    /// <summary>The first WAL segment of the running primary that is damaged, or needed and missing; otherwise null.</summary>
    public string? LostWal { get; init; }
    /// <summary>WAL files of the running primary that wait for archive_command.</summary>
    public int ArchiveWaiting { get; init; }
    /// <summary>Whether the running primary has <c>archive_mode = on</c>. With <c>always</c>, the standbys archive too.</summary>
    public bool ArchivesAlone { get; init; }
    /// <summary>Whether the primary's archiver fails or hangs.</summary>
    public bool ArchivingFails { get; init; }
    /// <summary>The size of a WAL segment; 0 without a data directory.</summary>
    public int SegmentBytes { get; init; }
    /// <summary>The major version of the data directory; 0 without one.</summary>
    public int MajorVersion { get; init; }
    /// <summary>The latest probe for the history file of the next timeline, or null.</summary>
    public ArchiveProbe? TimelineProbe { get; init; }
    /// <summary>The latest probe for the next WAL segment, or null.</summary>
    public ArchiveProbe? SegmentProbe { get; init; }
    /// <summary>The result of the collation check; null before the first one.</summary>
    public CollationFacts? Collations { get; init; }
    /// <summary>The results of the rehearsals.</summary>
    public RehearsalObservation Rehearsals { get; init; } = RehearsalObservation.None;
    /// <summary>Where the WAL receiver connects to; null when that is not known.</summary>
    public SenderAddress? Sender { get; init; }
    /// <summary>Why PostgreSQL runs with its previous settings instead of the configured ones; null if it does not.</summary>
    public string? RejectedSettings { get; init; }
    /// <summary>The latest probe of the leader's PostgreSQL (<see cref="StateMachine.Node.ProbeLeader"/>).</summary>
    public PortProbe PortProbe { get; init; } = PortProbe.None;
}
