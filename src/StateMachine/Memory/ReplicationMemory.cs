using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>The upstream and the progress of this member's WAL.</summary>
public sealed record ReplicationMemory
{
    /// <summary>Where the standby was pointed to; null when only PostgreSQL knows.</summary>
    public KnownUpstream? Upstream { get; init; }
    /// <summary>The newest WAL that was seen to arrive from upstream, and when it was seen.</summary>
    public (Lsn Lsn, long AtMs) WalArrived { get; init; }
    /// <summary>How far the standby had replayed at the last look, and when it was first seen there.</summary>
    public (Lsn Lsn, long AtMs) Replayed { get; init; }
    /// <summary>The epoch of the current lease, and when this agent first saw it.</summary>
    public (Epoch? Epoch, long AtMs) EpochSeen { get; init; }
    /// <summary>When the standby was last seen streaming, in CLOCK_BOOTTIME milliseconds; 0 if never.</summary>
    public long StreamedMs { get; init; }
    /// <summary>When <c>restore_command</c> was last seen suspended, in CLOCK_BOOTTIME milliseconds; 0 if never.</summary>
    public long SuspendedMs { get; init; }
    /// <summary>Whether recovery stands still over a bad record.</summary>
    public ReplayWatch Replay { get; init; } = ReplayWatch.None;
    /// <summary>Whether the upstream that refused this standby is back.</summary>
    public UpstreamWatch Source { get; init; } = UpstreamWatch.None;
    /// <summary>Since when this replica gets no WAL from a running upstream; null while it does.</summary>
    public StreamTracker? Stream { get; init; }
    /// <summary>Whether the data could have been replaced without this agent seeing it.</summary>
    public ContinuityTracker Continuity { get; init; } = ContinuityTracker.None;
    /// <summary>The WAL position that this node lacked in the last turn, and the leadership that it held then; null otherwise.</summary>
    public (Epoch Epoch, WalPosition Missing)? Reverted { get; init; }

    /// <summary>What the WAL files held when they were last read; null if that may have changed since.</summary>
    public WalReading? Reading { get; init; }

    /// <summary>The most WAL that this member has had since it last streamed or held the lease.</summary>
    public (Incarnation Incarnation, WalPosition End)? Longest { get; init; }

    /// <summary>
    /// The end of the complete records that this member had as the winner of that epoch, before its promotion.
    /// </summary>
    public (Epoch Epoch, Lsn End)? Checked { get; init; }

    /// <summary>Where the WAL files ended too early when the standby was last restarted; otherwise null.</summary>
    public Lsn? GapAtRestart { get; init; }

    /// <summary>
    /// Whether the primary may have archived a damaged copy of the segment that this standby was streaming. That lasts
    /// from the primary's report until a sound primary runs, and for as long as the standby is stuck in that segment.
    /// </summary>
    public bool DistrustsArchive { get; init; }

    internal ReplicationMemory Before(NodeAction action) => action switch
    {
        StartStandbyAction start => this with { Upstream = new(start.Upstream, true) { IsFromStart = true } },
        FollowAction follow => this with { Upstream = new(follow.Upstream, true) },
        RestartAction { AsPrimaryUnder: null } restart => this with
        {
            Upstream = new(restart.Upstream, true) { IsFromStart = true },
            GapAtRestart = Reading is { Wal: var wal } && !wal.Reaches(Reading.Received) ? wal.End : null,
        },
        _ => this,
    };

    /// <summary>After a failure only PostgreSQL knows its upstream. A configuration that could not be written leaves the upstream as it was.</summary>
    internal ReplicationMemory After(ActionResult ended) =>
        ended.Kind is ActionKind.StartStandby or ActionKind.Follow or ActionKind.Restart && Upstream is { IsBeingSet: true } set
            ? this with { Upstream = ended.Succeeded ? set with { IsBeingSet = false } : null }
            : this;

    internal ReplicationMemory Observe(NodeObservation world, ServerView server, WalPosition? missing, long? lastActionMs)
    {
        long lookedMs = world.Postgres.LookedMs;
        WalReading? reading = WalReading.Observe(Reading, world, lastActionMs);
        return this with
        {
            Reading = reading,
            Longest = LongestAfter(world, server, reading),
            // Once the promotion has been ordered, a later reading must not lower what it has to reach.
            Checked = reading is { Wal: { Failure: null } wal } && !world.IsBusy
                && world.State.Lease is { ElectedWal: not null } won
                ? (won.Epoch, wal.End)
                : Checked,
            DistrustsArchive = DistrustsArchiveAfter(world, server),
            EpochSeen = world.State.Lease?.Epoch == EpochSeen.Epoch ? EpochSeen : (world.State.Lease?.Epoch, world.NowMs),
            StreamedMs = server is StandbyServer { IsStreaming: true } ? lookedMs : StreamedMs,
            SuspendedMs = server.Recovery.WithoutArchiveSinceMs is null ? SuspendedMs : lookedMs,
            WalArrived = server is StandbyServer { IsStreaming: true } streaming && streaming.EndOfWal > WalArrived.Lsn
                ? (streaming.EndOfWal, lookedMs)
                : WalArrived,
            Replayed = server is StandbyServer { ReplayLsn: var replayed } && replayed != Replayed.Lsn ? (replayed, lookedMs) : Replayed,
            Replay = Replay.Observe(world.Self, world.State, world.Data, server, lookedMs, world.Remote.Sight),
            Reverted = missing is { } lacked && world.State.Lease is { } own && own.Holder == world.Self ? (own.Epoch, lacked) : null,
            Continuity = Continuity.Observe(world),
            Source = Source.Observe(world, server),
            Stream = StreamTracker.Observe(Stream, world, server),
        };
    }

    private bool DistrustsArchiveAfter(NodeObservation world, ServerView server)
    {
        MemberReport? leader = world.State.Leadership is Led led
            ? world.State.Members.GetValueOrDefault(led.Lease.Holder)?.Report
            : null;
        if (leader?.Findings.Has(ProblemCodes.WalLost) == true) return DistrustsArchive || Continuity.HasStreamed;
        bool isStuck = server is StandbyServer { IsStreaming: false } standby && standby.EndOfWal > standby.ReplayLsn;
        return DistrustsArchive && (isStuck || leader is not { State: PostgresState.Running, Role: PostgresRole.Primary });
    }

    private (Incarnation, WalPosition)? LongestAfter(NodeObservation world, ServerView server, WalReading? reading)
    {
        if (server is StandbyServer { IsStreaming: true } || world.State.Leader == world.Self
            || world.Data is not PresentData data)
            return null;
        WalPosition? end = server switch
        {
            StandbyServer { EndOfWal.IsValid: true } standby => new(standby.Timeline, standby.EndOfWal),
            not StandbyServer when reading is { Wal: { Failure: null } wal } => new(wal.Timeline, wal.End),
            _ => null,
        };
        bool isKept = Longest is { } known && known.Incarnation == data.Incarnation
            && (end is null || end.IsBefore(known.End));
        return isKept ? Longest : end is null ? null : (data.Incarnation, end);
    }
}
