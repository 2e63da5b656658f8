using System.Globalization;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>Work that leaves a data directory unusable when it is interrupted.</summary>
public enum DirectoryWorkKind
{
    /// <summary>initdb or a custom bootstrap, up to the clean stop after the users were created.</summary>
    Initialize,
    /// <summary>pg_basebackup or another replica method.</summary>
    Clone,
    /// <summary>pg_rewind.</summary>
    Rewind,
    /// <summary>The mark is damaged. It proves nothing, so the directory is neither started nor removed.</summary>
    Unknown,
}

/// <summary>
/// Mark in the state directory, on disk before the work starts and removed after its result was made durable: whoever finds
/// it knows that the data directory is half done. It is not in the data directory: initdb and pg_basebackup want that empty,
/// and pg_rewind removes what its source does not have.
/// </summary>
/// <param name="Kind">What was started.</param>
/// <param name="DataDir">On which directory; a mark for another one is ignored.</param>
/// <param name="Source">From where, for messages.</param>
/// <param name="StartedAt">When, by the wall clock; for messages.</param>
public sealed record DirectoryWork(DirectoryWorkKind Kind, string DataDir, string Source, DateTimeOffset StartedAt)
{
    /// <summary>Name of the file in the state directory.</summary>
    public const string FileName = "data-directory-work";

    /// <summary>
    /// Whether the tool was seen to end with 0: what is left to do may be done again, and the tool must not. It counts within one run of the machine only,
    /// because what the tool wrote was not flushed then.
    /// </summary>
    public bool HasEnded { get; init; }

    /// <summary>What the directory is marked with at the end: as of the tool's begin.</summary>
    public FollowMark? Mark { get; init; }

    /// <summary>The <see cref="WorkEvidence.ControlStamp"/> when the mark was written; null in a mark of an earlier version.</summary>
    internal string? Control { get; init; }

    /// <summary>Whether the mark was written after the tool had exited, so that any later change of the control file is not the tool's.</summary>
    internal bool IsSealed { get; init; }

    /// <summary>Whether only crash recovery has begun, for which standby.signal was removed.</summary>
    internal bool IsRecoveringStandby { get; init; }

    /// <summary>The files before the first run of pg_rewind.</summary>
    internal RewindFingerprint? Before { get; init; }

    /// <summary>The leader's timeline at the first run of pg_rewind.</summary>
    internal TimelineId SourceTimeline { get; init; }

    /// <summary>Whether the leader has since been found on another timeline.</summary>
    internal bool SourceWasReplaced { get; init; }

    /// <summary>The first error of pg_rewind, with its time.</summary>
    internal string? Error { get; init; }

    /// <summary>Its path.</summary>
    public static string PathIn(string stateDirectory) => Path.Combine(stateDirectory, FileName);

    internal static void Begin(string stateDirectory, DirectoryWorkKind kind, string dataDir, string source) =>
        new DirectoryWork(kind, dataDir, source, DateTimeOffset.UtcNow).Write(stateDirectory);

    /// <summary>Notes that the tool ended with 0.</summary>
    internal static void End(string stateDirectory, DirectoryWorkKind kind, string dataDir, string source, FollowMark? mark) =>
        new DirectoryWork(kind, dataDir, source, DateTimeOffset.UtcNow) { HasEnded = true, IsSealed = true, Mark = mark }.Write(stateDirectory);

    /// <summary>Notes that the tool has exited, with or without success. An earlier error is kept.</summary>
    internal static void Seal(string stateDirectory, string dataDir, string? error = null)
    {
        try
        {
            if (Find(stateDirectory, dataDir) is { Kind: not DirectoryWorkKind.Unknown } work)
                (work with { IsSealed = true, Error = work.Error ?? error }).Write(stateDirectory);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // On a full disk the mark stays as it would after a crash of the agent.
        }
    }

    /// <summary>Writes the mark with the present stamp of the control file. Four fixed lines are followed by optional lines of a key and a value.</summary>
    internal void Write(string stateDirectory)
    {
        // The tool may have filled the disk, and its files cannot be removed without another mark.
        var reserve = SpaceReserve.ForDirectoryWork(stateDirectory);
        reserve.Remove();
        WorkEvidence.Flush(DataDir);
        (string Key, string? Value)[] optional =
        [
            ("ended", HasEnded ? BootId() : null),
            ("mark", Mark is not { } mark ? null
                : string.Create(CultureInfo.InvariantCulture, $"{mark.Epoch.Generation} {mark.Epoch.Index} {mark.Timeline.Value} {mark.Events}")),
            ("control", WorkEvidence.ControlStamp(DataDir)),
            ("sealed", IsSealed ? "yes" : null),
            ("recovering-standby", IsRecoveringStandby ? "yes" : null),
            ("before", Before?.Format()),
            ("source-timeline", SourceTimeline.IsKnown ? SourceTimeline.ToString() : null),
            ("source-replaced", SourceWasReplaced ? "yes" : null),
            ("error", Error),
        ];
        StateDirectory.Create(stateDirectory);
        DurableFile.Write(PathIn(stateDirectory),
            string.Create(CultureInfo.InvariantCulture, $"{Kind}\n{StartedAt.ToUnixTimeSeconds()}\n{Source.ReplaceLineEndings(" ")}\n{DataDir}\n")
            + string.Concat(optional.Where(static line => line.Value is not null).Select(static line => $"{line.Key} {line.Value}\n")));
        if (!IsSealed) reserve.Fill();
    }

    /// <summary>Makes the work's result durable, then removes the mark.</summary>
    internal static void Complete(string stateDirectory, string dataDir)
    {
        Sync(dataDir);
        Abandon(stateDirectory);
    }

    /// <summary>Makes a data directory durable, and what it points to.</summary>
    internal static void Sync(string dataDir)
    {
        // Once for each file system: it may have much to write for others.
        foreach (string place in Places(dataDir).DistinctBy(static place => Libc.Identify(place) is { } found ? (found.Major, found.Minor) : default))
            DurableFile.SyncFileSystem(place);
    }

    /// <summary>
    /// Where the result lies. The tools are told not to flush, and the WAL directory and tablespaces may be on other file systems: after a power failure
    /// PostgreSQL would start on files that never got there whole, and say nothing.
    /// </summary>
    internal static IEnumerable<string> Places(string dataDir)
    {
        string tablespaces = Path.Combine(dataDir, "pg_tblspc");
        IEnumerable<string> linked = Directory.Exists(tablespaces) ? Directory.EnumerateFileSystemEntries(tablespaces) : [];
        return linked.Append(Path.Combine(dataDir, "pg_wal")).Where(Directory.Exists).Prepend(dataDir);
    }

    /// <summary>
    /// Ends a clone or a rewind: what was copied along is about the source; from here on the directory is this node's, in a new life, and starts as a standby.
    /// </summary>
    /// <param name="settings">Whose.</param>
    /// <param name="mark">The newest promotion of which its WAL is known; null when nobody keeps a record.</param>
    internal static Incarnation CompleteCopy(PostgresSettings settings, FollowMark? mark)
    {
        PromotionMarkFile.Remove(settings.DataDir);
        foreach (string directory in settings.UnixSocketDirectories.Append(".").Select(path => Path.GetFullPath(path, settings.DataDir)))
        {
            // The source's socket and its lock file were copied, and would keep this server from starting.
            if ((directory + "/").StartsWith(settings.DataDir + "/", StringComparison.Ordinal) && Directory.Exists(directory))
                Array.ForEach(Directory.GetFiles(directory, ".s.PGSQL.*"), File.Delete);
        }
        AlterSystemFile.Restore(settings);
        SignalFiles.Prepare(settings.DataDir, LaunchMode.Standby);
        FreshCopy.Mark(settings.DataDir);
        Incarnation incarnation = DataIncarnation.Draw(settings.DataDir, settings.Name);
        // A copied mark names the source and its life: it counts for nothing here, also when it is not replaced.
        if (mark is not null) FollowMarkFile.Write(settings.DataDir, mark, settings.Name, incarnation);
        Complete(settings.StateDirectory, settings.DataDir);
        AlterSystemFile.Forget(settings);
        return incarnation;
    }

    /// <summary>Removes the mark: the directory was emptied or moved away.</summary>
    internal static void Abandon(string stateDirectory)
    {
        SpaceReserve.ForDirectoryWork(stateDirectory).Remove();
        DurableFile.Delete(PathIn(stateDirectory));
    }

    /// <summary>The unfinished work on this directory, if any. A mark that cannot be parsed has the kind <see cref="DirectoryWorkKind.Unknown"/>.</summary>
    public static DirectoryWork? Find(string stateDirectory, string dataDir)
    {
        if (DurableFile.ReadOrNull(PathIn(stateDirectory)) is not { } text) return null;
        if (text.Split('\n') is not [var name, var time, var source, var directory, .. var optional, ""]
            || !Enum.TryParse(name, out DirectoryWorkKind kind) || Enum.GetName(kind) != name || !uint.TryParse(time, out uint seconds))
            return new(DirectoryWorkKind.Unknown, dataDir, "unknown", DateTimeOffset.UnixEpoch);
        if (directory != dataDir) return null;
        string? Value(string key) => optional.FirstOrDefault(line => line.StartsWith(key + " ", StringComparison.Ordinal))?[(key.Length + 1)..];
        return new(kind, directory, source, DateTimeOffset.FromUnixTimeSeconds(seconds))
        {
            HasEnded = Value("ended") is { Length: > 0 } boot && boot == BootId(),
            Mark = ParseMark(Value("mark")),
            Control = Value("control"),
            IsSealed = Value("sealed") is not null,
            IsRecoveringStandby = Value("recovering-standby") is not null,
            Before = RewindFingerprint.Parse(Value("before")),
            SourceTimeline = new(uint.TryParse(Value("source-timeline"), out uint timeline) ? timeline : 0),
            SourceWasReplaced = Value("source-replaced") is not null,
            Error = Value("error"),
        };
    }

    private static FollowMark? ParseMark(string? text) =>
        text?.Split(' ') is [var g, var i, var t, var e]
            && uint.TryParse(g, NumberStyles.None, CultureInfo.InvariantCulture, out uint generation)
        && long.TryParse(i, NumberStyles.None, CultureInfo.InvariantCulture, out long index)
        && uint.TryParse(t, NumberStyles.None, CultureInfo.InvariantCulture, out uint timeline)
        && long.TryParse(e, NumberStyles.None, CultureInfo.InvariantCulture, out long events)
            ? new(new(generation, index), new(timeline), events) : null;

    internal static string BootId() => DurableFile.ReadOrNull("/proc/sys/kernel/random/boot_id")?.Trim() ?? "";
}
