using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Adds <see cref="RecoveryView.Readable"/> to a look.</summary>
internal sealed class WalFileMonitor(LocalInstance instance)
{
    /// <summary>A disconnected standby reads a backlog of this size unasked, which saves its promotion one look.</summary>
    private const long SmallBytes = 256 * 1024;

    /// <summary>After a reading, a further request waits for the next regular look.</summary>
    private const long PauseMs = 50;

    /// <summary>A larger backlog is read over several looks, so that the agent keeps observing PostgreSQL.</summary>
    private const long BytesPerLook = 32 * 1024 * 1024;

    /// <summary>An older comparison no longer shows that the upstream's segment is intact.</summary>
    private const long ComparisonMs = 5_000;

    private readonly BackgroundJob<UpstreamCopy> comparison =
        instance.Jobs.Create<UpstreamCopy>("the comparison with the upstream's WAL");
    private (Postmaster?, string, Lsn) compared;
    private volatile bool isRequested;
    private long readMs = -PauseMs;
    private Progress? progress;

    /// <summary>Whether the last look has left a reading unfinished. For the thread of the looks.</summary>
    public bool IsUnfinished => progress is not null;

    /// <summary>
    /// Makes the next look read the files, and returns whether that look should begin now. For the thread of the turns.
    /// </summary>
    public bool Request()
    {
        bool isNew = !isRequested;
        isRequested = true;
        return isNew && BootClock.NowMs - Volatile.Read(ref readMs) >= PauseMs;
    }

    /// <summary>The look with the result, if the files are to be read. For the thread of the looks.</summary>
    public Observation Complete(Observation seen, CancellationToken cancellation)
    {
        bool isSmall = seen.Server is StandbyServer { IsStreaming: false, EndOfWal.IsValid: true } standby
            && Lsn.Lag(standby.ReplayLsn, standby.EndOfWal) <= SmallBytes;
        bool wasRequested = isRequested;
        Progress? earlier = progress;
        progress = null;
        if (!wasRequested && !isSmall) return seen;
        ReadableWal? wal = Read(seen, earlier, cancellation);
        if (!wasRequested) progress = null;
        if (IsUnfinished) return seen;
        if (wasRequested)
        {
            Volatile.Write(ref readMs, BootClock.NowMs);
            isRequested = false;
        }
        if (wal is not null) wal = wal with { UpstreamCopy = Compare(seen, wal, wasRequested, cancellation) };
        return seen with { Server = seen.Server with { Recovery = seen.Server.Recovery with { Readable = wal } } };
    }

    /// <summary>What the upstream has of the segment in which the files have a gap.</summary>
    private UpstreamCopy Compare(Observation seen, ReadableWal wal, bool isWanted, CancellationToken cancellation)
    {
        if (seen is not { Server: StandbyServer standby, Status.PrimaryConninfo: { Length: > 0 } upstream, Control: { } control }
            || wal.Failure is not null || wal.Reaches(standby.EndOfWal)) return UpstreamCopy.Unknown;
        if (compared != (instance.Controller.Current, upstream, wal.End)) comparison.Reset();
        compared = (instance.Controller.Current, upstream, wal.End);
        if (comparison.Last?.Value is { } known && (known == UpstreamCopy.Lost || comparison.AgeMs < ComparisonMs)) return known;
        if (isWanted)
        {
            comparison.Start(0, token => UpstreamSegment.CompareAsync(
                instance.Settings, new(wal.Timeline, wal.End), control.WalSegmentSizeBytes, token), cancellation);
        }
        return UpstreamCopy.Unknown;
    }

    private ReadableWal? Read(Observation seen, Progress? earlier, CancellationToken cancellation)
    {
        if (seen is not { Data: PresentData data, Control: { } control }
            || seen.Server is PrimaryServer or ServerRemnants) return null;
        WalPosition? from = seen.Server switch
        {
            StandbyServer standby => new(standby.Timeline, standby.ReplayLsn),
            { Recovery.End: { } end } => new(end.Timeline, end.Lsn),
            _ => null,
        };
        var source = new Source(seen.ActionNumber, data.Incarnation, instance.Controller.Current);
        if (earlier?.Source == source && (from is null || from.Lsn < earlier.End.Lsn)) from = earlier.End;
        try
        {
            (ReadableWal wal, bool isCut) = LocalWal.Readable(instance.Settings.DataDir, control, from,
                seen.Server.Recovery.FixedTimeline, BytesPerLook, cancellation);
            if (isCut) progress = new(source, new(wal.Timeline, wal.End));
            // A continued reading may have begun on a later timeline than the replayed one.
            if (seen.Server is StandbyServer own && from?.Timeline > own.Timeline)
                wal = wal with { HasLaterTimeline = true };
            return isCut ? null : wal;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return new(default, default, null) { Failure = ErrorText.Of(error) };
        }
    }

    /// <summary>A reading begins again when any of these changes, because the files may have changed too.</summary>
    private sealed record Source(long ActionNumber, Incarnation Data, Postmaster? Server);

    private sealed record Progress(Source Source, WalPosition End);
}
