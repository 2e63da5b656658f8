using System.Globalization;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Archiving;

/// <summary>
/// WAL files that are kept until they are archived. They are hard links in <c>pg_wal</c>, which take neither time nor
/// space. Before a rewind or a re-clone they are copied to the state directory. Not thread-safe.
/// </summary>
/// <param name="settings">The instance.</param>
/// <param name="system">The system identifier of the WAL.</param>
/// <param name="segmentBytes">The size of a segment.</param>
public sealed class WalBacklog(PostgresSettings settings, ulong system, int segmentBytes)
{
    /// <summary>The directory of the links. pg_rewind copies no path that contains <c>/pgsql_tmp</c> from its source.</summary>
    internal const string LinksName = "pgsql_tmp.unarchived-wal", Links = $"pg_wal/{LinksName}";

    private const long ReserveBytes = 256L << 20;
    private const int KnownRanges = 64;
    private readonly string wal = Path.Combine(settings.DataDir, "pg_wal"), links = Path.Combine(settings.DataDir, Links);
    private readonly ArchiveStatus status = new(settings.DataDir);

    /// <summary>The directory for the copies, the results of calls and the lists of archived and of deleted files.</summary>
    public string Home { get; } = Path.Combine(settings.StateDirectory, "unarchived-wal", system.ToString(CultureInfo.InvariantCulture));

    internal ArchiveStatus Status => status;

    private string Copies => Path.Combine(Home, "pg_wal");

    private string KnownFile => Path.Combine(Home, "archived");

    private string DeletedFile => Path.Combine(Home, "deleted");

    /// <summary>The names of the files, in the order in which they are archived.</summary>
    public IReadOnlyList<string> Names() => ArchiveStatus.InOrder(NamesIn(links).Concat(NamesIn(Copies)));

    /// <summary>The segments and history files among some names.</summary>
    public WalSet SetOf(IEnumerable<string> names) => new(names.Select(name => SegmentRange.Parse(name, segmentBytes)).OfType<SegmentRange>());

    /// <summary>The path of a file of the backlog, or null.</summary>
    public string? PathOf(string name) => new[] { Copies, links }.Select(directory => Path.Combine(directory, name)).FirstOrDefault(File.Exists);

    /// <summary>The files that the archiver has passed. Only a later <see cref="DeletedWalMonitor.Look"/> tells which of them it has skipped.</summary>
    /// <param name="timeline">The timeline that this member writes or wrote.</param>
    /// <param name="writing">The segment that is being written; null if the primary has stopped.</param>
    public WalSet Passed(TimelineId timeline, long? writing) => status.Passed(timeline, writing, segmentBytes);

    /// <summary>The files that are known to be archived.</summary>
    /// <param name="passed">The result of <see cref="Passed"/>, on a primary.</param>
    public WalSet Archived(WalSet passed = default) => Read(KnownFile) + (passed - SetOf(Names()) - Deleted());

    /// <summary>The files that were deleted from <c>pg_wal</c> before they were archived.</summary>
    public WalSet Deleted() => Read(DeletedFile);

    /// <summary>Records how far the archiver of a stopped primary has come. A standby's marks no longer tell that.</summary>
    public void NoteArchiver(WalSet passed) => Note(KnownFile, Archived(passed), KnownRanges);

    /// <summary>Records deleted files. None is ever forgotten, because it would then count as archived.</summary>
    public void NoteDeleted(WalSet files)
    {
        if (!files.IsEmpty) Note(DeletedFile, files, int.MaxValue);
    }

    /// <summary>Takes waiting files away from PostgreSQL's archiver.</summary>
    public void Take(IReadOnlyCollection<string> waiting, Action reload)
    {
        Add(waiting, reload);
        status.MarkDone(waiting);
    }

    /// <summary>
    /// Takes those of a primary's complete segments that have no mark. PostgreSQL does not flush a new mark
    /// (XLogArchiveNotify), and after a power loss skips the segment until a checkpoint wants to remove it.
    /// </summary>
    public void TakeUnmarked(WalSet complete, Action reload)
    {
        if (complete.IsEmpty) return;
        string[] unmarked = [.. NamesIn(wal).Where(name =>
            SegmentRange.Parse(name, segmentBytes) is { } file && complete.Contains(file) && status.IsUnmarked(name))];
        Add(unmarked, reload);
        Array.ForEach(unmarked, status.Skip);
    }

    /// <summary>Takes waiting files away from PostgreSQL's archiver without keeping them.</summary>
    public void Skip(WalSet files)
    {
        if (!files.IsEmpty) status.MarkDone([.. status.Waiting().Where(name => SegmentRange.Parse(name, segmentBytes) is { } file && files.Contains(file))]);
    }

    /// <summary>Adds files of <c>pg_wal</c>, as far as they are there.</summary>
    public void Add(IEnumerable<string> names, Action reload)
    {
        string[] added = [.. names.Where(name => File.Exists(Path.Combine(wal, name)) && PathOf(name) is null)];
        if (added.Length == 0) return;
        new ArchiveOverrides(settings).Set(ArchiveOverrides.NoRecycling, true, reload);
        Directory.CreateDirectory(links);
        foreach (string name in added)
        {
            string source = Path.Combine(wal, name);
            if (Libc.Link(source, Path.Combine(links, name)) != 0 && Libc.LastError != Libc.ENOENT) CopyDurably(source, links);
        }
        DurableFile.FsyncDirectory(links);
        DurableFile.FsyncDirectory(wal);
    }

    /// <summary>Records that a file is archived, and deletes it.</summary>
    public void Complete(string name)
    {
        Note(KnownFile, SetOf([name]), KnownRanges);
        Delete(name);
    }

    /// <summary>Deletes a file from the backlog.</summary>
    public void Delete(string name)
    {
        while (PathOf(name) is { } path) File.Delete(path);
    }

    /// <summary>Turns WAL recycling off while there are links, and on again afterwards.</summary>
    /// <param name="reload">Reloads PostgreSQL.</param>
    /// <param name="savesSpace">Whether recycling should be off without links too.</param>
    public void Protect(Action reload, bool savesSpace = false)
    {
        bool hasLinks = NamesIn(links).Any();
        try
        {
            new ArchiveOverrides(settings).Set(ArchiveOverrides.NoRecycling, hasLinks || savesSpace, reload);
        }
        catch (IOException) when (savesSpace && !hasLinks)
        {
            // The disk is full already, and the work that frees it must continue.
        }
    }

    /// <summary>Copies the linked files out of the data directory. Returns false if they do not fit.</summary>
    /// <param name="inUse">The files that a command may be reading. pg_rewind truncates files in place, so it gets a copy.</param>
    public bool Evacuate(IReadOnlyCollection<string> inUse)
    {
        string[] names = [.. NamesIn(links)];
        if (names.Length == 0) return true;
        Directory.CreateDirectory(Copies);
        if (new DriveInfo(Copies).AvailableFreeSpace - ((long)names.Length * segmentBytes) < ReserveBytes) return false;
        foreach (string name in names) CopyDurably(Path.Combine(links, name), Copies);
        DurableFile.FsyncDirectory(Home);
        foreach (string name in names.Intersect(inUse)) CopyDurably(Path.Combine(links, name), wal);
        foreach (string name in names) File.Delete(Path.Combine(links, name));
        return true;
    }

    /// <summary>Whether a file has the size and the first page of the segment with its name. Other kinds of files pass.</summary>
    public bool IsSegment(string path)
    {
        if (SegmentRange.Parse(Path.GetFileName(path), segmentBytes) is not { First: > 0 } segment) return true;
        using var file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
        // XLogLongPageHeaderData has xlp_pageaddr at offset 8, and xlp_sysid at offset 24.
        Span<byte> header = stackalloc byte[32];
        return RandomAccess.GetLength(file) == segmentBytes && RandomAccess.Read(file, header, 0) == header.Length
            && BitConverter.ToInt64(header[8..]) == segment.First * segmentBytes && BitConverter.ToUInt64(header[24..]) == system;
    }

    private static IEnumerable<string> NamesIn(string directory) => !Directory.Exists(directory) ? []
        : Directory.EnumerateFiles(directory).Select(static path => Path.GetFileName(path)).Where(static name => char.IsAsciiHexDigitUpper(name[0]));

    private static void CopyDurably(string source, string directory)
    {
        string temporary = Path.Combine(directory, "incomplete");
        DurableFile.Copy(source, temporary);
        File.Move(temporary, Path.Combine(directory, Path.GetFileName(source)), overwrite: true);
        DurableFile.FsyncDirectory(directory);
    }

    private static WalSet Read(string path) => new((DurableFile.ReadOrNull(path) ?? "").Split('\n').Select(static line =>
        line.Split(' ') is [var a, var b, var c] && uint.TryParse(a, out uint timeline) && long.TryParse(b, out long first) && long.TryParse(c, out long end)
            ? new SegmentRange(new(timeline), first, end)
            : null).OfType<SegmentRange>());

    private void Note(string path, WalSet added, int mostRanges)
    {
        Directory.CreateDirectory(Home);
        DurableFile.WriteIfChanged(path,
            string.Concat((Read(path) + added).Ranges.TakeLast(mostRanges).Select(static files => $"{files.Timeline} {files.First} {files.End}\n")));
    }
}
