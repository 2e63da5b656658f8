using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Effects;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Sets a data directory aside as <c>DIR.kept-TIMESTAMP</c>, together with its WAL directory and tablespaces. The agent never deletes such a copy.
/// </summary>
public static class KeptDirectories
{
    /// <summary>What follows a directory's own name.</summary>
    public const string Suffix = ".kept-";

    /// <summary>A fault that keeps recurring must not fill the disk with copies.</summary>
    private const int MostCopies = 3;

    /// <summary>Renames all of the directories, or none, and leaves empty ones in their places.</summary>
    /// <returns>The new path of the data directory.</returns>
    /// <exception cref="IOException">There is no room for a second copy, or a directory cannot be renamed. Nothing has changed.</exception>
    public static string SetAside(PostgresSettings settings, VerifiedStopped proof, DataPermit permit)
    {
        proof.Require(settings.DataDir);
        permit.Require(DataTreatment.SetAside, DataIncarnation.Read(settings.DataDir, settings.Name));
        string data = Real(settings.DataDir), suffix = Suffix + FailedDirectories.Stamp();
        (string Link, string Place)[] attached = Attached(data);
        string[] places = Places(data);
        Check(settings);
        RenameAll(places, suffix);
        foreach (string place in places)
        {
            Directory.CreateDirectory(place, File.GetUnixFileMode(place + suffix));
            DurableFile.FsyncDirectory(Path.GetDirectoryName(place)!);
        }
        foreach ((string link, string place) in attached)
        {
            string moved = data + suffix + link[data.Length..];
            File.Delete(moved);
            File.CreateSymbolicLink(moved, places.Contains(place) ? place + suffix : data + suffix + place[data.Length..]);
        }
        DirectoryWork.Abandon(settings.StateDirectory);
        return data + suffix;
    }

    /// <summary>Checks what can be known without renaming anything.</summary>
    /// <exception cref="IOException">The directories cannot be set aside; the message says why.</exception>
    public static void Check(PostgresSettings settings)
    {
        string data = Real(settings.DataDir);
        string[] places = Places(data);
        AttachedDirectories.Check(settings);
        string[] copies = Directory.GetDirectories(Path.GetDirectoryName(data)!, $"{Path.GetFileName(data)}{Suffix}*");
        if (copies.Length >= MostCopies)
            throw new IOException($"{copies.Length} earlier copies are kept as {data}{Suffix}*; remove those that you no longer need");
        if (places.Skip(1).FirstOrDefault(static place => Directory.GetDirectories(place, "PG_*").Length > 1) is { } shared)
            throw new IOException($"{shared} cannot be set aside, because it also holds a tablespace of another PostgreSQL version");
        static (uint, uint) DeviceOf(string place) => Libc.Identify(place) is { } found ? (found.Major, found.Minor) : default;
        if (places.FirstOrDefault(static place => Path.GetDirectoryName(place) is not { } parent || DeviceOf(parent) != DeviceOf(place)
            || Libc.Access(parent, 2) != 0) is { } pinned) throw NotRenamed(pinned, null);
        foreach (IGrouping<(uint, uint), string> disk in places.GroupBy(DeviceOf))
        {
            // A quarter more, for the WAL that arrives during the clone.
            long needed = disk.Sum(SizeOf) / 4 * 5, free = new DriveInfo(disk.First()).AvailableFreeSpace;
            if (free < needed)
                throw new IOException($"a second copy of {disk.First()} needs {needed >> 20} MiB, and {free >> 20} MiB are free");
        }
    }

    private static void RenameAll(string[] places, string suffix)
    {
        for (int i = 0; i < places.Length; i++)
        {
            try
            {
                Directory.Move(places[i], places[i] + suffix);
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                foreach (string done in places[..i].Reverse()) Directory.Move(done + suffix, done);
                throw NotRenamed(places[i], error);
            }
        }
    }

    private static IOException NotRenamed(string place, Exception? cause) =>
        new($"{place} cannot be renamed, because it is a mount point or its parent directory is not writable", cause);

    private static (string Link, string Place)[] Attached(string data) =>
        [.. AttachedDirectories.Links(data).Select(static link => (link.Link, Real(link.Target)))];

    /// <summary>The data directory comes first: if the agent dies after that rename, the clone waits until the others are moved too.</summary>
    private static string[] Places(string data) =>
        [data, .. Attached(data).Select(static link => link.Place).Where(place => !place.StartsWith(data + "/", StringComparison.Ordinal))];

    private static long SizeOf(string directory) => new DirectoryInfo(directory)
        .EnumerateFiles("*", new EnumerationOptions { RecurseSubdirectories = true, AttributesToSkip = FileAttributes.ReparsePoint })
        .Sum(static file => file.Length);

    /// <summary>A link must stay where it is, or the new copy would land on the disk of the link.</summary>
    private static string Real(string path) =>
        Path.TrimEndingDirectorySeparator(Directory.ResolveLinkTarget(Path.TrimEndingDirectorySeparator(path), returnFinalTarget: true)?.FullName ?? path);
}
