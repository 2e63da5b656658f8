using System.Numerics;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Space;

/// <summary>A volume that is running out of space, and the cause.</summary>
/// <param name="FreeBytes">The free space.</param>
/// <param name="RetainedBytes">The WAL that the archive or a slot retains; 0 if that is not the cause.</param>
/// <param name="Slot">The slot that retains the WAL; null for the archive.</param>
public sealed record LowSpace(long FreeBytes, long RetainedBytes, string? Slot)
{
    /// <summary>The log files that take a notable part of the volume, and more of it than the retained WAL; or null.</summary>
    public LogDirectory? Logs { get; init; }

    /// <summary>Null while there is enough space. Retained WAL counts as soon as it has taken half of the space that it can take.</summary>
    public static LowSpace? Of(NodeObservation world, DiskHealth disk)
    {
        if (disk is not { Volumes: var (wal, data), State: DiskState.Healthy or DiskState.Full } || world.Data is not PresentData) return null;
        (long bytes, string? slot) = Retention(world);
        if (bytes >= (long)SlotRules.NotableSegments * world.Postgres.SegmentBytes && (wal.IsLow || bytes > wal.FreeBytes))
            return new(wal.FreeBytes, bytes, slot) { Logs = Filling(wal, bytes, static logs => logs.IsWithWal) };
        if (data.IsLow) return new(data.FreeBytes, 0, null) { Logs = Filling(data, 0, static logs => logs.IsWithData) };
        return wal.IsLow || disk.State == DiskState.Full
            ? new(disk.FreeBytes, 0, null) { Logs = Filling(wal, 0, static logs => logs.IsWithWal) }
            : null;

        // The deletion of smaller logs would not even free half of the space that ends the warning.
        LogDirectory? Filling(VolumeSpace volume, long retainedBytes, Func<LogDirectory, bool> isOnVolume) => world.Directory.Logs
            .Where(logs => isOnVolume(logs) && logs.Bytes > retainedBytes && logs.Bytes >= Math.Max(volume.LowBytes / 2, DiskHealth.DataBytes))
            .MaxBy(static logs => logs.Bytes);
    }

    /// <summary>The warning. Sizes are rounded to powers of two, because every change of the text is a Raft log entry.</summary>
    public MemberProblem Problem(ClusterState state)
    {
        // The slot of a member cannot be dropped, because the agent would create it again.
        string slotRemedy = state.Members.Keys.Where(member => SlotNames.Of(member) == Slot).ToArray() is [var owner, ..]
            ? $"start or repair the member {owner}, whose state 'patroni-raft list' shows"
            : $"repair the slot's consumer, or run 'patroni-raft slots --drop {Slot}'";
        string retained = $"at least {Size(BitOperations.Log2((ulong)RetainedBytes))} of WAL";
        string cause = RetainedBytes == 0
            ? Logs is null ? "; enlarge the volume, delete unrelated files, or end queries with large temporary files" : ""
            : Slot is not null ? $", and replication slot {Slot} retains {retained}; {slotRemedy}"
            : $", and {retained} is not archived; repair the archive, or give up point-in-time recovery "
                + "past that WAL with 'patroni-raft archive --discard'";
        if (Logs is { } logs)
        {
            cause += $"{(cause.Length == 0 ? ", and" : ". Also,")} the log files in {logs.Path} take at least "
                + $"{Size(BitOperations.Log2((ulong)logs.Bytes))}; delete or move old log files, and log less, or enlarge the volume";
        }
        return new(ProblemCodes.DiskLow, $"less than {Size(Math.Max(24, BitOperations.Log2((ulong)FreeBytes) + 1))} is free for data or WAL{cause}");

        static string Size(int exponent) => exponent >= 30 ? $"{1L << (exponent - 30)} GiB" : $"{1L << exponent >> 20} MiB";
    }

    /// <summary>The end of the local WAL, as far as it is known.</summary>
    internal static Lsn EndOfWal(NodeObservation world) => world switch
    {
        { Server: PrimaryServer primary } => primary.WriteLsn,
        { Server: StandbyServer standby } => standby.ReachedLsn,
        { Data: PresentData data } => data.WalEnd?.Lsn ?? data.ControlLsn,
        _ => default,
    };

    /// <summary>The number of files that wait for the local archiver or are in the backlog.</summary>
    internal static long UnarchivedFiles(NodeObservation world) =>
        world.Archive.Held.Count + Math.Max(world.Postgres.ArchiveWaiting, world.Directory.StoredWal?.Waiting ?? 0);

    private static (long Bytes, string? Slot) Retention(NodeObservation world)
    {
        Lsn end = EndOfWal(world);
        int segmentBytes = world.Postgres.SegmentBytes;
        ArchiveState? archive = ArchiveState.Of(world.State);
        long files = UnarchivedFiles(world);
        // The count of waiting files has an upper limit, and the cluster's record has none.
        if (world.Server is PrimaryServer primary && archive is not null)
        {
            WalSet own = archive.Where(wal => !wal.IsGap && wal.Files.Timeline == primary.Timeline);
            files = Math.Max(files, own.Before(primary.Timeline, SegmentRange.SegmentOf(end, archive.SegmentBytes)).Count);
        }
        (long Bytes, string? Slot) most = (files * segmentBytes, null);
        foreach (ReplicationSlot slot in world.Server is PrimaryServer or StandbyServer ? world.Slots.All : world.Directory.StoredWal?.Slots ?? [])
        {
            if (slot.KeptFrom is not { IsValid: true } from || Lsn.Lag(from, end) <= most.Bytes) continue;
            Member? owner = world.State.Members.Values.FirstOrDefault(member => SlotNames.Of(member.Name) == slot.Name);
            // The member slots of a standby wait for the archive.
            bool isForArchive = world.Data is PresentData { IsStandby: true } && archive?.RetainedUntil() <= from
                && owner is not null;
            // A stopped server cannot advance a slot, so the slot's position says nothing about a healthy member.
            if (!isForArchive && world.Server is ServerStopped && owner is { Presence: MemberPresence.Alive }
                && (owner.Name == world.State.Leader || owner.Report.IsStreaming)) continue;
            most = (Lsn.Lag(from, end), isForArchive ? null : slot.Name);
        }
        return most;
    }
}
