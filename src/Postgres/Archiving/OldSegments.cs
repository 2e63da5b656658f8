using System.Globalization;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Archiving;

/// <summary>Finds and deletes segments from before the last checkpoint, whether PostgreSQL runs or not.</summary>
/// <param name="dataDir">The data directory.</param>
/// <param name="control">Its control data.</param>
/// <param name="retention">Its settings.</param>
public sealed class OldSegments(string dataDir, ControlData control, WalRetention retention)
{
    private readonly string wal = Path.Combine(dataDir, "pg_wal");
    private readonly int segmentBytes = control.WalSegmentSizeBytes;

    /// <summary>Reads the files.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public StoredWal Read() => new()
    {
        Finished = Finished(),
        HasRecycled = new RecycledSegments(dataDir, control).Exist,
        Redo = control.CheckpointRedo,
        KeepBytes = retention.KeepBytes,
        Waiting = retention.Archives ? new ArchiveStatus(dataDir).Count(int.MaxValue) : 0,
        Slots = [.. SlotDirectories.Read(dataDir)],
    };

    /// <summary>Deletes those of the segments that are <see cref="StoredWal.Finished"/>, and returns them.</summary>
    public WalSet Remove(WalSet segments)
    {
        WalSet removed = segments.IsEmpty ? default : segments & Finished();
        if (removed.IsEmpty) return removed;
        // A power loss must not bring back an earlier checkpoint.
        string path = Path.Combine(dataDir, "global", "pg_control");
        using (var file = File.OpenHandle(path, share: FileShare.ReadWrite)) DurableFile.FlushData(file, path);
        string[] names = [.. removed.Files().Select(file => file.Name(segmentBytes))];
        foreach (string name in names) File.Delete(Path.Combine(wal, name));
        // PostgreSQL would archive a segment that returns without its mark.
        DurableFile.FsyncDirectory(wal);
        foreach (string name in names) File.Delete(MarkOf(name, ".done"));
        return removed;
    }

    private string MarkOf(string name, string suffix) => Path.Combine(wal, "archive_status", name + suffix);

    private WalSet Finished()
    {
        // With a label, recovery begins before the checkpoint of the control file.
        if (File.Exists(Path.Combine(dataDir, "backup_label"))) return default;
        long end = SegmentRange.SegmentOf(new(Math.Min(control.CheckpointRedo.Value, retention.Summarizes ? Summarized() : ulong.MaxValue)), segmentBytes);
        return new(
            from name in Directory.GetFiles(wal).Select(static path => Path.GetFileName(path))
            let file = SegmentRange.Parse(name, segmentBytes)
            where file is { First: > 0 } && file.First < end
            // After a crash, an unarchived segment can lack both marks.
            where !File.Exists(MarkOf(name, ".ready")) && (!retention.Archives || File.Exists(MarkOf(name, ".done")))
            select file);
    }

    /// <summary>The name of a summary consists of the timeline, the start and the end, in hexadecimal.</summary>
    private ulong Summarized() => Directory.GetFiles(Path.Combine(wal, "summaries"), $"{control.CheckpointTimeline.Value:X8}{new string('?', 32)}.summary")
        .Select(static path => ulong.TryParse(path.AsSpan(^24..^8), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong end) ? end : 0)
        .DefaultIfEmpty().Max();
}
