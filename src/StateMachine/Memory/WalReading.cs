using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// The last result of reading the WAL files. A large backlog takes long to read, so it is not read at every look.
/// </summary>
/// <param name="Wal">The result.</param>
/// <param name="Received">The end of WAL that PostgreSQL reported at that time; 0/0 if it reported none.</param>
/// <param name="LookedMs">When that look began, in CLOCK_BOOTTIME milliseconds.</param>
/// <param name="SeenMs">When the core got the result.</param>
/// <param name="SameSinceMs">When the first look began that found the same end.</param>
public sealed record WalReading(ReadableWal Wal, Lsn Received, long LookedMs, long SeenMs, long SameSinceMs)
{
    private const long ConfirmMs = 500;

    /// <summary>
    /// Whether a later look has found the same end. A single look can show a false gap, because PostgreSQL replaces a
    /// file by the archived one, or because a WAL receiver has just begun the file of a new timeline.
    /// </summary>
    internal bool IsConfirmed => LookedMs - SameSinceMs >= ConfirmMs;

    /// <summary>
    /// The result after a look; null if an action or new WAL may have changed the files since they were read.
    /// </summary>
    internal static WalReading? Observe(WalReading? known, NodeObservation world, long? lastActionMs)
    {
        long lookedMs = world.Postgres.LookedMs;
        Lsn received = world.Server is StandbyServer standby ? standby.EndOfWal : default;
        if (world.Server.Recovery.Readable is { } wal && lookedMs != known?.LookedMs)
            known = new(wal, received, lookedMs, world.NowMs, known?.Wal.End == wal.End ? known.SameSinceMs : lookedMs);
        if (known is null || world.Server is PrimaryServer) return null;
        return known.LookedMs < lastActionMs || known.Received != received ? null : known;
    }
}
