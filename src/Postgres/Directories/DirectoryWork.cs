using System.Globalization;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Decisions;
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

    private const string EndedWord = "ended ", MarkWord = "mark ";

    /// <summary>
    /// Whether the tool was seen to end with 0: what is left to do may be done again, and the tool must not. It counts within one run of the machine only,
    /// because what the tool wrote was not flushed then.
    /// </summary>
    public bool HasEnded { get; init; }

    /// <summary>What the directory is marked with at the end: as of the tool's begin.</summary>
    public FollowMark? Mark { get; init; }

    /// <summary>Its path.</summary>
    public static string PathIn(string stateDirectory) => Path.Combine(stateDirectory, FileName);

    internal static void Begin(string stateDirectory, DirectoryWorkKind kind, string dataDir, string source)
    {
        StateDirectory.Create(stateDirectory);
        DurableFile.Write(PathIn(stateDirectory), string.Create(CultureInfo.InvariantCulture,
            $"{kind}\n{DateTimeOffset.UtcNow.ToUnixTimeSeconds()}\n{source.ReplaceLineEndings(" ")}\n{dataDir}\n"));
    }

    /// <summary>Notes that the tool ended with 0.</summary>
    internal static void End(string stateDirectory, DirectoryWorkKind kind, string dataDir, string source, FollowMark? mark) =>
        DurableFile.Write(PathIn(stateDirectory), string.Create(CultureInfo.InvariantCulture,
            $"{kind}\n{DateTimeOffset.UtcNow.ToUnixTimeSeconds()}\n{source.ReplaceLineEndings(" ")}\n{dataDir}\n{EndedWord}{BootId()}\n")
            + (mark is null
                ? ""
                : string.Create(CultureInfo.InvariantCulture, $"{MarkWord}{mark.Epoch.Generation} {mark.Epoch.Index} {mark.Timeline.Value} {mark.Events}\n")));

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
        SignalFiles.Prepare(settings.DataDir, LaunchMode.Standby);
        FreshCopy.Mark(settings.DataDir);
        Incarnation incarnation = DataIncarnation.Draw(settings.DataDir, settings.Name);
        // A copied mark names the source and its life: it counts for nothing here, also when it is not replaced.
        if (mark is not null) FollowMarkFile.Write(settings.DataDir, mark, settings.Name, incarnation);
        Complete(settings.StateDirectory, settings.DataDir);
        return incarnation;
    }

    /// <summary>Removes the mark: the directory was emptied or moved away.</summary>
    internal static void Abandon(string stateDirectory) => DurableFile.Delete(PathIn(stateDirectory));

    /// <summary>The unfinished work on this directory, if any. A mark that cannot be parsed counts as an unfinished clone.</summary>
    public static DirectoryWork? Find(string stateDirectory, string dataDir)
    {
        if (DurableFile.ReadOrNull(PathIn(stateDirectory)) is not { } text) return null;
        string[] lines = text.Split('\n');
        if (lines.Length < 4 || !Enum.TryParse(lines[0], out DirectoryWorkKind kind) || !long.TryParse(lines[1], out long seconds))
            return new(DirectoryWorkKind.Clone, dataDir, "unknown (the mark is damaged)", DateTimeOffset.UnixEpoch);
        if (lines[3] != dataDir) return null;
        string boot = BootId();
        return new(kind, lines[3], lines[2], DateTimeOffset.FromUnixTimeSeconds(seconds))
        {
            HasEnded = boot.Length > 0 && lines.Contains(EndedWord + boot),
            Mark = lines.Where(static line => line.StartsWith(MarkWord, StringComparison.Ordinal)).Select(ParseMark).FirstOrDefault(),
        };
    }

    private static FollowMark? ParseMark(string line) =>
        line[MarkWord.Length..].Split(' ') is [var g, var i, var t, var e]
            && uint.TryParse(g, NumberStyles.None, CultureInfo.InvariantCulture, out uint generation)
        && long.TryParse(i, NumberStyles.None, CultureInfo.InvariantCulture, out long index)
        && uint.TryParse(t, NumberStyles.None, CultureInfo.InvariantCulture, out uint timeline)
        && long.TryParse(e, NumberStyles.None, CultureInfo.InvariantCulture, out long events)
            ? new(new(generation, index), new(timeline), events) : null;

    private static string BootId() => DurableFile.ReadOrNull("/proc/sys/kernel/random/boot_id")?.Trim() ?? "";
}
