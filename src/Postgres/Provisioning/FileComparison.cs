using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// Compares the leader's files with the local ones, in any order, and finds what pg_rewind could not write. A cluster
/// can have millions of files, so the comparison keeps only a count for each directory.
/// </summary>
internal sealed class FileComparison
{
    private const int Write = 2, NamedPaths = 5;
    private readonly string dataDir;
    private readonly SpaceBalance space;

    /// <summary>The number of entries in each local directory that the leader has not listed so far.</summary>
    private readonly Dictionary<string, int> unmatched = [];

    /// <summary>The segments that stay although the leader has not listed them so far.</summary>
    private readonly HashSet<string> kept;
    private readonly HashSet<string> directoriesWithNewFiles = [];
    private readonly SortedSet<string> firstDenied = new(StringComparer.Ordinal);
    private int denied;
    private string? missingTablespace, otherType;

    /// <summary>Counts the local files.</summary>
    /// <exception cref="UnauthorizedAccessException">A directory cannot be read; the message names it.</exception>
    internal FileComparison(string dataDir, IEnumerable<string> keptSegments, CancellationToken cancellation)
    {
        this.dataDir = dataDir;
        space = new(dataDir);
        kept = [.. keptSegments.Select(static name => $"pg_wal/{name}")];
        foreach ((string path, FileSystemInfo entry) in DataFiles.Walk(dataDir))
        {
            cancellation.ThrowIfCancellationRequested();
            if (IsRewindLink(path)) continue;
            unmatched[ParentOf(path)] = unmatched.GetValueOrDefault(ParentOf(path)) + 1;
            space.Add(path, -DataFiles.SizeOf(entry));
        }
    }

    /// <summary>The largest possible growth in bytes.</summary>
    internal long Growth { get; private set; }

    /// <summary>Whether the leader has a socket in its data directory.</summary>
    internal bool HasSocket { get; private set; }

    /// <summary>Compares one of the leader's files.</summary>
    internal void Add(SourceFile file)
    {
        FileSystemInfo? local = Find(file.Path);
        space.Add(file);
        kept.Remove(file.Path);
        Growth += Math.Max(0, file.Size - DataFiles.SizeOf(local));
        HasSocket |= SocketHider.IsSocket(file.Path);
        // A file that both sides have is overwritten. Without the permission to search its directory, it seems absent.
        if (!file.IsDirectory && IsListed(file.Path)) RequireWritable(file.Path);
        if (local is null)
        {
            directoriesWithNewFiles.Add(ParentOf(file.Path));
            if (Path.IsPathRooted(file.TablespaceLocation) && Libc.Access(file.TablespaceLocation, Write) != 0)
                missingTablespace ??= file.TablespaceLocation;
            return;
        }
        unmatched[ParentOf(file.Path)]--;
        // The leader lists the target of a link, and pg_rewind refuses a path that has another type here.
        bool isLink = local.Attributes.HasFlag(FileAttributes.ReparsePoint) && !DataFiles.IsFollowed(file.Path);
        if (isLink || local is DirectoryInfo != file.IsDirectory) otherType ??= local.FullName;
    }

    /// <summary>Ends the comparison after the leader's last file. Returns the obstacle with its remedy, or null.</summary>
    internal string? Finish()
    {
        if (missingTablespace is not null)
            return $"the leader has a tablespace in {missingTablespace}; create that directory on this host, owned by user {Environment.UserName}";
        if (otherType is not null)
            return $"{otherType} is a symbolic link, or has another type than on the leader; move it out of the data directory";
        foreach (string segment in kept)
        {
            if (Find(segment) is not { } staying) continue;
            unmatched[ParentOf(segment)]--;
            space.Add(segment, DataFiles.SizeOf(staying));
        }

        // A file that one side lacks is created or removed, which needs its directory.
        IEnumerable<string> withOldFiles = unmatched.Where(static one => one.Value > 0).Select(static one => one.Key);
        foreach (string directory in directoriesWithNewFiles.Union(withOldFiles)) RequireWritable(directory);
        if (denied == 0) return space.WhyNoSpace();
        return $"user {Environment.UserName} cannot write {string.Join(", ", firstDenied)}"
            + (denied > NamedPaths ? $" and {denied - NamedPaths} more" : "")
            + "; make each writable (chown, chmod u+w) or move it out of the data directory";
    }

    /// <summary>These files stay, so they free no space.</summary>
    private static bool IsRewindLink(string path) => path.Contains(RewindLinks.Name, StringComparison.Ordinal);

    private static string ParentOf(string path) => Path.GetDirectoryName(path)!;

    /// <summary>Whether the path is in a directory whose entries were counted.</summary>
    private bool IsListed(string path) => !IsRewindLink(path) && unmatched.ContainsKey(ParentOf(path));

    private FileSystemInfo? Find(string path)
    {
        if (!IsListed(path)) return null;
        string full = Path.Combine(dataDir, path);
        if (new FileInfo(full) is { Exists: true } file) return file;
        return new DirectoryInfo(full) is { Exists: true } directory ? directory : null;
    }

    private void RequireWritable(string path)
    {
        string full = Path.Combine(dataDir, path);
        if (Libc.Access(full, Write) == 0 || Libc.LastError == Libc.ENOENT) return;
        denied++;
        firstDenied.Add(full);
        if (firstDenied.Count > NamedPaths) firstDenied.Remove(firstDenied.Max!);
    }
}
