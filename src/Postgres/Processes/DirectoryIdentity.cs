using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>The device and the inode of a directory, which symbolic links and bind mounts do not change.</summary>
public readonly record struct DirectoryIdentity(uint Major, uint Minor, ulong Inode)
{
    /// <summary>The identity of the directory at a path; null if it cannot be examined.</summary>
    public static DirectoryIdentity? Of(string path) =>
        Libc.Identify(path) is { } found ? new(found.Major, found.Minor, found.Inode) : null;

    /// <summary>A path to the working directory of a process. It still works after a rename, or under a mount.</summary>
    public static string WorkingDirectoryOf(int pid) => $"/proc/{pid}/cwd";

    /// <summary>
    /// The name of the data directory in which a server process works, if that is not <paramref name="dataDir"/>.
    /// Otherwise null.
    /// </summary>
    public static string? OtherThan(string dataDir, int pid)
    {
        string used = WorkingDirectoryOf(pid);
        return OfCluster(used) is { } identity && identity != OfCluster(dataDir) ? NameOf(used) : null;
    }

    /// <summary>Whether a server works elsewhere, although its path now leads to another cluster directory.</summary>
    public static bool IsReplaced(string dataDir, int pid)
    {
        string used = WorkingDirectoryOf(pid);
        return OfCluster(used) is { } identity && OfCluster(dataDir) is { } configured && identity != configured
            && PostmasterPidFile.Read(used) is { } file && OfCluster(file.DataDir) == configured;
    }

    /// <summary>The target of a link in <c>/proc</c>; null if the process has ended. Does not access the disk.</summary>
    internal static string? NameOf(string link)
    {
        try
        {
            return new FileInfo(link).LinkTarget;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>
    /// One lookup tells both whether a directory has a cluster, and which. A starting server briefly works in the
    /// directory of its program, so two lookups could see two directories.
    /// </summary>
    private static DirectoryIdentity? OfCluster(string directory) => Of(Path.Combine(directory, "global"));
}
