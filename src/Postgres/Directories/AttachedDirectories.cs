using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Globalization;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>A directory outside of the data directory that belongs to it.</summary>
/// <param name="IsWal">Whether it is the WAL directory (<c>waldir</c>); else a tablespace's location.</param>
/// <param name="Proof">How it is known again: by the system identifier of its WAL, or by the inode of what a tablespace's location holds; 0 while neither is
/// known.</param>
/// <param name="Major">Major version of PostgreSQL, which names what a tablespace's location holds.</param>
/// <param name="Path">Where.</param>
public sealed record AttachedDirectory(bool IsWal, ulong Proof, int Major, string Path);

/// <summary>
/// The WAL directory and the tablespaces of a data directory, which live and die with it. A durable record beside the data directory names those that this
/// node filled: it is made when they are missing or empty, before a tool fills them, and when the data directory points to them. Nothing else is ever cleared
/// or moved, and no directory that holds anything but WAL (of the same database).
/// </summary>
public static partial class AttachedDirectories
{
    /// <summary>Name of the file in the state directory.</summary>
    public const string FileName = "attached-directories";

    /// <summary>What a failed attempt's directories are called, after their own name.</summary>
    internal const string FailedSuffix = ".failed-";

    /// <summary>The file with which the agent probes the disk of the WAL; an agent that was killed leaves it there.</summary>
    public const string ProbeName = "patroni.raft.probe";

    /// <summary>The record.</summary>
    public static ImmutableArray<AttachedDirectory> Read(PostgresSettings settings)
    {
        var found = ImmutableArray.CreateBuilder<AttachedDirectory>();
        foreach (string line in (DurableFile.ReadOrNull(PathIn(settings)) ?? "").Split('\n'))
        {
            if (line.Split(' ', 4) is [var kind and ("wal" or "tablespace"), var proof, var major, ['/', ..] and var path]
                && ulong.TryParse(proof, NumberStyles.None, CultureInfo.InvariantCulture, out ulong id)
                && int.TryParse(major, NumberStyles.None, CultureInfo.InvariantCulture, out int version))
                found.Add(new(kind == "wal", id, version, path));
        }
        return found.ToImmutable();
    }

    /// <summary>Records, before a tool runs, that it will fill these directories: those of them that are missing or empty now.</summary>
    internal static void Claim(PostgresSettings settings, int major, string? wal, IEnumerable<string> tablespaces)
    {
        IEnumerable<AttachedDirectory> wanted = tablespaces.Select(path => new AttachedDirectory(false, 0, major, path));
        if (wal is not null) wanted = wanted.Append(new(true, 0, major, wal));
        ImmutableArray<AttachedDirectory> empty = [.. wanted.Where(
            directory => Path.IsPathRooted(directory.Path) && !directory.Path.Contains('\n')
                && (IsMissingOrEmpty(directory.Path) || (!directory.IsWal && OccupiedTablespaces.IsOccupied(directory.Path, major))))];
        if (empty.IsEmpty) return;
        Write(settings, [.. Read(settings).Where(known => empty.All(claimed => claimed.Path != known.Path)), .. empty]);
    }

    /// <summary>
    /// Records what a whole data directory points to. Without the record nothing is deleted later, so nothing fails when it cannot be written.
    /// </summary>
    /// <param name="settings">Whose.</param>
    /// <param name="system">Its system identifier.</param>
    /// <param name="major">Its major version.</param>
    public static void Learn(PostgresSettings settings, ulong system, int major)
    {
        try
        {
            ImmutableArray<AttachedDirectory> links = [.. Links(settings.DataDir)
                .Select(link => new AttachedDirectory(link.IsWal, link.IsWal ? system : Inode(link.Target, major), major, link.Target))];
            if (!links.SequenceEqual(Read(settings))) Write(settings, links);
            TablespaceRecord.Update(settings);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A disk in trouble; the next start records it.
        }
    }

    /// <summary>
    /// Takes the tablespaces out of the record, because they are about to be renamed: until it is made anew, only what the data directory points to is cleared.
    /// </summary>
    internal static void ForgetTablespaces(PostgresSettings settings) =>
        Write(settings, [.. Read(settings).Where(static directory => directory.IsWal)]);

    /// <summary>Sees to it that all of them may be cleared: a refusal must come before the first of them is.</summary>
    /// <exception cref="IOException">One holds what is not provably this node's.</exception>
    internal static void Check(PostgresSettings settings)
    {
        foreach (AttachedDirectory directory in Known(settings, settings.DataDir).Where(static d => d.IsWal && Directory.Exists(d.Path))) Require(directory);
    }

    /// <summary>
    /// Refuses to reuse the directories of complete data whose data directory is missing or empty. An operator may have
    /// moved that directory to keep it, or its disk is not mounted. Its links would then lead to the new server's files.
    /// </summary>
    /// <exception cref="IOException">A directory still has WAL or a tablespace of that data.</exception>
    internal static void RequireAbandoned(PostgresSettings settings)
    {
        // A directory without a proof holds only what an unfinished tool has written.
        string[] used = [.. Read(settings).Where(static directory => directory.Proof != 0 && Directory.Exists(directory.Path))
            .SelectMany(static directory => !directory.IsWal ? Versions(directory) : HasWal(directory.Path) ? [directory.Path] : [])];
        if (used.Length == 0) return;
        // The files of another server must not be offered for deletion.
        Check(settings);
        throw new IOException($"{settings.DataDir} is missing or empty, but its WAL or tablespaces are still in {string.Join(", ", used)}. "
            + "Mount the data directory if it is not mounted, or delete those files if you do not need the old data. "
            + "To keep the old data, move those files, and point its links pg_wal and pg_tblspc/* to the new places");

        static bool HasWal(string path) => Directory.EnumerateFiles(path, "*", new EnumerationOptions { RecurseSubdirectories = true })
            .Any(static file => WalName().IsMatch(Path.GetFileName(file)));
    }

    /// <summary>Clears them, because their data directory is cleared.</summary>
    /// <exception cref="IOException">One holds what is not provably this node's: nothing was touched.</exception>
    internal static void Clear(PostgresSettings settings)
    {
        Check(settings);
        foreach (AttachedDirectory directory in Known(settings, settings.DataDir).Where(static d => Directory.Exists(d.Path)))
        {
            if (directory.IsWal)
            {
                foreach (string entry in Directory.EnumerateFileSystemEntries(directory.Path).ToArray()) Remove(entry);
            }
            else
            {
                foreach (string version in Versions(directory)) Directory.Delete(version, recursive: true);
            }
        }
    }

    /// <summary>
    /// Moves them away, to lie beside a data directory that was moved to <paramref name="movedData"/>, and lets its links point to where they are now.
    /// </summary>
    /// <exception cref="IOException">One holds what is not provably this node's, or cannot be moved.</exception>
    internal static void MoveAway(PostgresSettings settings, string movedData, string stamp, bool isCustom)
    {
        var links = Links(movedData).ToArray();
        foreach (AttachedDirectory directory in Known(settings, movedData).Where(static d => Directory.Exists(d.Path) && !IsMissingOrEmpty(d.Path)))
        {
            string target = $"{directory.Path.TrimEnd('/')}{FailedSuffix}{stamp}";
            // A user's method may have linked a tablespace that existed before, and of which there is no other copy.
            bool isDisposable = links.Any(link => link.Target == directory.Path) && (!isCustom || settings.CustomBootstrap is { IsRepeatable: true });
            if (directory.IsWal)
            {
                Require(directory);
                FailedDirectories.Mark(directory.Path, isCustom);
                if (!TryRename(directory.Path, target))
                {
                    // Where no data were moved it is made here, and needs a mark as they have: else nobody ever removes it. The first one may hold most of it,
                    // when the disk was full in the middle.
                    if (!Directory.Exists(movedData))
                    {
                        long bytes = new DirectoryInfo(directory.Path).EnumerateFiles("*", SearchOption.AllDirectories).Sum(static file => file.Length);
                        if (new DriveInfo(Path.GetDirectoryName(movedData)!).AvailableFreeSpace / 2 < bytes)
                            throw new IOException($"{directory.Path} contains WAL of a previous data directory, and there "
                                + $"is not enough free space to keep it next to {settings.DataDir}; move that WAL elsewhere");
                        Directory.CreateDirectory(movedData, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
                        FailedDirectories.Mark(movedData, isCustom: true);
                    }
                    MoveFiles(directory.Path, target = Path.Combine(movedData, "pg_wal"));
                    FailedDirectories.Prune(settings.DataDir, settings.DataDir);
                }
            }
            else if (!MoveVersions(settings, directory, target, isCustom, isDisposable))
            {
                continue;
            }
            foreach ((string link, string _, bool _) in links.Where(link => link.Target == directory.Path && link.Link != target))
            {
                File.Delete(link);
                File.CreateSymbolicLink(link, target);
            }
            FailedDirectories.Prune(directory.Path, settings.DataDir);
        }
    }

    private static string PathIn(PostgresSettings settings) => Path.Combine(settings.StateDirectory, FileName);

    private static void Write(PostgresSettings settings, ImmutableArray<AttachedDirectory> directories)
    {
        Directory.CreateDirectory(settings.StateDirectory);
        DurableFile.WriteIfChanged(PathIn(settings), string.Concat(directories.Select(static d =>
            string.Create(CultureInfo.InvariantCulture, $"{(d.IsWal ? "wal" : "tablespace")} {d.Proof} {d.Major} {d.Path}\n"))));
    }

    /// <summary>What the record names, and what a data directory points to.</summary>
    private static ImmutableArray<AttachedDirectory> Known(PostgresSettings settings, string dataDir)
    {
        ImmutableArray<AttachedDirectory> recorded = Read(settings);
        int major = int.TryParse(DurableFile.ReadOrNull(Path.Combine(dataDir, "PG_VERSION"))?.Trim(), NumberStyles.None, CultureInfo.InvariantCulture,
            out int version) ? version : 0;
        return [.. recorded, .. Links(dataDir).Where(link => recorded.All(known => known.Path != link.Target))
            .Select(link => new AttachedDirectory(link.IsWal, 0, major, link.Target))];
    }

    /// <summary>What a data directory points to.</summary>
    internal static IEnumerable<(string Link, string Target, bool IsWal)> Links(string dataDir)
    {
        string tablespaces = Path.Combine(dataDir, "pg_tblspc"), wal = Path.Combine(dataDir, "pg_wal");
        IEnumerable<string> entries = Directory.Exists(tablespaces) ? Directory.EnumerateFileSystemEntries(tablespaces) : [];
        return entries.Select(static entry => (entry, false)).Append((wal, true))
            .Select(static entry => (Link: entry.Item1, Target: new FileInfo(entry.Item1).LinkTarget, IsWal: entry.Item2))
            .Where(static entry => entry.Target is ['/', ..] && !entry.Target.Contains('\n'))
            .Select(static entry => (entry.Link, entry.Target!, entry.IsWal)).ToArray();
    }

    private static IEnumerable<string> Versions(AttachedDirectory tablespace) =>
        tablespace.Major == 0 ? []
        : Directory.EnumerateDirectories(tablespace.Path, $"PG_{tablespace.Major}_*")
            .Where(version => tablespace.Proof == 0 || Libc.Identify(version)?.Inode == tablespace.Proof).ToArray();

    /// <summary>A location may be given to another cluster once its tablespace is dropped; what that makes there is another directory.</summary>
    private static ulong Inode(string location, int major) =>
        Directory.Exists(location) && Directory.EnumerateDirectories(location, $"PG_{major}_*").FirstOrDefault() is { } version
            ? Libc.Identify(version)?.Inode ?? 0
            : 0;

    private static bool IsMissingOrEmpty(string path) => Directory.Exists(path) ? !Directory.EnumerateFileSystemEntries(path).Any() : !File.Exists(path);

    /// <summary>Whether all that is in a WAL directory is WAL, and of the database that the record names.</summary>
    private static void Require(AttachedDirectory directory)
    {
        foreach (string entry in Directory.EnumerateFileSystemEntries(directory.Path))
        {
            string name = Path.GetFileName(entry);
            bool known = Directory.Exists(entry)
                // WAL-G and WAL-E keep prefetched segments and their record of uploads beside the WAL.
                ? name is "archive_status" or "summaries" or ".wal-g" or "walg_data" or ".wal-e" or Archiving.WalBacklog.LinksName
                    or RewindLinks.Name
                : WalName().IsMatch(name) || name is FailedDirectories.MarkName or ProbeName or SpaceReserve.FileName;
            if (!known)
                throw new IOException(
                    $"cannot use {directory.Path} for WAL: it contains {name}, which is not a WAL file; "
                        + "set waldir to another directory, or move the files away if no other server uses them");
            if (name.Length == 24 && WalName().IsMatch(name) && directory.Proof != 0 && SystemOf(entry) is { } system && system != directory.Proof)
                throw new IOException(
                    $"cannot use {directory.Path} for WAL: {name} has system identifier {system}, but this node's was "
                        + $"{directory.Proof}; set waldir to another directory, or move the files away if no other server uses them");
        }
    }

    /// <summary>The system identifier in the header of a segment's first page (XLogLongPageHeaderData); null where nothing was written yet.</summary>
    internal static ulong? SystemOf(string segment)
    {
        Span<byte> header = stackalloc byte[32];
        using FileStream stream = new(segment, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        if (stream.ReadAtLeast(header, header.Length, throwOnEndOfStream: false) < header.Length || BinaryPrimitives.ReadUInt16LittleEndian(header) == 0)
            return null;
        return BitConverter.ToUInt64(header[24..]);
    }

    private static bool TryRename(string from, string to)
    {
        try
        {
            Directory.Move(from, to);
            DurableFile.FsyncDirectory(Path.GetDirectoryName(to)!);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A mount point, or a parent that we may not write.
            return false;
        }
    }

    private static void MoveFiles(string from, string to)
    {
        if (File.Exists(to) || new FileInfo(to).LinkTarget is not null) File.Delete(to);
        Directory.CreateDirectory(to);
        foreach (string entry in Directory.EnumerateFileSystemEntries(from).ToArray())
        {
            string target = Path.Combine(to, Path.GetFileName(entry));
            if (!Directory.Exists(entry))
            {
                DurableFile.Move(entry, target);
                continue;
            }
            MoveFiles(entry, target);
            Directory.Delete(entry);
        }
    }

    /// <summary>
    /// Whether anything of a tablespace was moved. That is impossible from a mount point, where only a disposable tablespace is deleted
    /// instead.
    /// </summary>
    private static bool MoveVersions(PostgresSettings settings, AttachedDirectory tablespace, string target, bool isCustom, bool isDisposable)
    {
        bool moved = false;
        foreach (string version in Versions(tablespace))
        {
            try
            {
                Directory.CreateDirectory(target, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
                FailedDirectories.Mark(target, isCustom);
                Directory.Move(version, Path.Combine(target, Path.GetFileName(version)));
                moved = true;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // On another file system: every attempt would leave one more with nothing but the mark.
                if (!moved && Directory.Exists(target))
                {
                    File.Delete(Path.Combine(target, FailedDirectories.MarkName));
                    Directory.Delete(target);
                }
                if (!isDisposable)
                {
                    // The record keeps the next attempt from running the method on these files.
                    Write(settings, [.. Read(settings).Where(known => known.Path != tablespace.Path),
                        tablespace with { Proof = Inode(tablespace.Path, tablespace.Major) }]);
                    throw new IOException($"{version} belongs to a previous data directory and cannot be moved to "
                        + $"{target} ({ErrorText.Of(e)}); move it elsewhere", e);
                }
                Directory.Delete(version, recursive: true);
            }
        }
        return moved;
    }

    private static void Remove(string entry)
    {
        if (Directory.Exists(entry) && new FileInfo(entry).LinkTarget is null) Directory.Delete(entry, recursive: true);
        else File.Delete(entry);
    }

    [GeneratedRegex(@"^((damaged-)?[0-9A-F]{24}(\.partial|\.[0-9A-F]{8}\.backup|\.tmp)?|[0-9A-F]{8}\.history(\.tmp)?|xlogtemp\.[0-9]+|RECOVERYXLOG|RECOVERYHISTORY)$")]
    private static partial Regex WalName();
}
