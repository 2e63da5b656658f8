using Patroni.Raft.Linux;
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

    private volatile bool isRequested;
    private long readMs = -PauseMs;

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
        if (!wasRequested && !isSmall) return seen;
        ReadableWal? wal = Read(seen, cancellation);
        if (wasRequested)
        {
            Volatile.Write(ref readMs, BootClock.NowMs);
            isRequested = false;
        }
        return seen with { Server = seen.Server with { Recovery = seen.Server.Recovery with { Readable = wal } } };
    }

    private ReadableWal? Read(Observation seen, CancellationToken cancellation)
    {
        if (seen is not { Data: PresentData, Control: { } control, Server: StandbyServer or ServerStopped or ServerStarting }) return null;
        WalPosition? replayed = seen.Server switch
        {
            StandbyServer standby => new(standby.Timeline, standby.ReplayLsn),
            { Recovery.End: { } end } => new(end.Timeline, end.Lsn),
            _ => null,
        };
        try
        {
            return LocalWal.Readable(instance.Settings.DataDir, control, replayed, seen.Server.Recovery.FixedTimeline,
                cancellation);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return new(default, default, null) { Failure = ErrorText.Of(error) };
        }
    }
}
