using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The processes of the instance.</summary>
public abstract record ServerView
{
    /// <summary>What is known of its recovery without SQL.</summary>
    public RecoveryView Recovery { get; init; } = RecoveryView.None;

    /// <summary>The history of a server that answers; otherwise null.</summary>
    internal virtual TimelineHistory? Timelines => null;

    /// <summary>The shared memory segment, which PostgreSQL replaces after every crash; null when it is not known.</summary>
    public int? SharedMemoryId { get; init; }
}

/// <summary>No process is left: two successive scans found none.</summary>
public sealed record ServerStopped : ServerView;

/// <summary>Processes without a living postmaster.</summary>
/// <param name="Count">How many.</param>
public sealed record ServerRemnants(int Count) : ServerView
{
    /// <summary>The process in postmaster.pid, if it runs under another user or group and cannot be examined.</summary>
    public int? HiddenPostmaster { get; init; }
}

/// <summary>The postmaster lives and does not accept connections yet, or not any more.</summary>
/// <param name="SinceMs">Since when, CLOCK_BOOTTIME milliseconds.</param>
public sealed record ServerStarting(long SinceMs) : ServerView
{
    /// <summary>Whether it says that it is shutting down: what was connected before may still commit.</summary>
    public bool IsStopping { get; init; }
}

/// <summary>It lives and does not answer in time.</summary>
/// <param name="SinceMs">Since when, CLOCK_BOOTTIME milliseconds.</param>
public sealed record ServerUnresponsive(long SinceMs) : ServerView
{
    /// <summary>The process that locks a shared catalog that every login reads; 0 for a prepared transaction, null without such a lock.</summary>
    public int? LockedBy { get; init; }
}

/// <summary>
/// The server runs, and its agent cannot ask it anything: the login is refused (pg_hba.conf, a password, a certificate, no connection left), or nothing gets
/// through to it. That says nothing against the server: clients may be served as before.
/// </summary>
/// <param name="Role">Its role by the control file, which every start and promotion writes; by standby.signal if that file is damaged.</param>
/// <param name="SqlState">PostgreSQL's SQLSTATE; empty when no answer of PostgreSQL was received.</param>
/// <param name="Problem">PostgreSQL's text, or what the connection failed with.</param>
/// <param name="SinceMs">Since when, CLOCK_BOOTTIME milliseconds.</param>
public sealed record ServerRefusing(PostgresRole Role, string SqlState, string Problem, long SinceMs) : ServerView
{
    /// <summary>The history of a primary's timeline, from its files; null for a standby, and if they cannot be read.</summary>
    public TimelineHistory? History { get; init; }

    /// <summary>The last checkpoint, if it is on the timeline of <see cref="History"/>; otherwise null.</summary>
    public Lsn<CheckpointStart>? CheckpointLsn { get; init; }

    /// <summary>One sentence for the DBA.</summary>
    public string Reason => SqlState.Length > 0
        ? $"PostgreSQL is running but rejects the agent: {Problem} (SQLSTATE {SqlState})"
        : $"PostgreSQL is running but the agent cannot connect: {Problem}";
}

/// <summary>It answers as a primary.</summary>
/// <param name="Timeline">The timeline it writes.</param>
/// <param name="WriteLsn">Its write position.</param>
/// <param name="CheckpointTimeline">Timeline of its last checkpoint.</param>
/// <param name="CheckpointLsn">Location of its last checkpoint.</param>
/// <param name="History">Its timeline history, oldest first.</param>
public sealed record PrimaryServer(
    TimelineId Timeline, Lsn<WriteEnd> WriteLsn, TimelineId CheckpointTimeline, Lsn<CheckpointStart> CheckpointLsn,
    ImmutableArray<TimelineFork> History) : ServerView
{
    internal override TimelineHistory Timelines => TimelineHistory.Truncated(Timeline, History);

    /// <summary>The standbys that are connected to it.</summary>
    public ImmutableArray<ConnectedStandby> Standbys { get; init; } = [];
    /// <summary>When and why the timelines of the history were left, as far as its files tell.</summary>
    public ImmutableArray<SwitchNote> Notes { get; init; } = [];

    /// <summary>What its clients are doing; null when that is not known.</summary>
    public PrimaryActivity? Activity { get; init; }

    /// <summary>Whether a smart shutdown has begun: open sessions continue, and new ones are refused.</summary>
    public bool IsShuttingDown { get; init; }

    /// <summary>Whether the running server has <c>wal_level</c> logical. A report of a pending restart would come too late.</summary>
    public bool HasLogicalWal { get; init; } = true;
}

/// <summary>What PostgreSQL's history files say of a switch of timeline.</summary>
/// <param name="Timeline">The timeline that was left.</param>
/// <param name="Reason">PostgreSQL's reason.</param>
/// <param name="UnixMs">When, in Unix milliseconds; 0 when no file tells.</param>
public sealed record SwitchNote(TimelineId Timeline, string Reason, long UnixMs);

/// <summary>It answers as a standby.</summary>
/// <param name="Timeline">Its timeline.</param>
/// <param name="EndOfWal">Proven end of its local WAL; 0/0 when not known.</param>
/// <param name="ReplayLsn">How far it replayed.</param>
/// <param name="Upstream">The member its configuration points to; null when to none.</param>
/// <param name="IsStreaming">Whether the WAL receiver streams.</param>
/// <param name="History">Its timeline history, oldest first.</param>
public sealed record StandbyServer(
    TimelineId Timeline, Lsn<ProvenEnd> EndOfWal, Lsn<ReplayEnd> ReplayLsn, NodeName? Upstream, bool IsStreaming,
    ImmutableArray<TimelineFork> History) : ServerView
{
    internal override TimelineHistory Timelines => TimelineHistory.Truncated(Timeline, History);

    /// <summary>
    /// Which of its settings are lower than its primary's, so that its replay waits for a restart and a promotion would end it; empty when none is.
    /// </summary>
    public string LowLimits { get; init; } = "";

    /// <summary>Whether it waits with every commit before it applies it (recovery_min_apply_delay).</summary>
    public bool AppliesLate { get; init; }

    /// <summary>Whether the standby has restarted, and has delayed WAL to replay before it starts a WAL receiver.</summary>
    public bool ReplaysBeforeStreaming { get; init; }

    /// <summary>
    /// The name of the recovery target parameter that is in effect, such as <c>recovery_target_name</c>; empty if there
    /// is none.
    /// </summary>
    public string RecoveryTarget { get; init; } = "";

    /// <summary>How far it has WAL for certain, flushed here or replayed.</summary>
    public Lsn ReachedLsn => Lsn.Max(EndOfWal, ReplayLsn);

    /// <summary>How far WAL was received of which recovery says that there is nothing in it to go on with; null when it does not say so.</summary>
    public Lsn? Refused { get; init; }

    /// <summary>
    /// Where the record at the replay position ends according to its headers, while <see cref="Refused"/> is set; the replay position itself when the headers
    /// contradict each other. Null when the WAL could not be read.
    /// </summary>
    public Lsn? NextRecordEnd { get; init; }

    /// <summary>The segment of WAL that it needs and that whom it follows has removed; empty when nothing is known to be missing.</summary>
    public string MissingSegment { get; init; } = "";

    /// <summary>What is wrong with its slot where it wants to stream from, in PostgreSQL's words; empty when nothing is known to be.</summary>
    public string SlotProblem { get; init; } = "";
}
