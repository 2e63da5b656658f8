using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Guard.Protocol;

/// <summary>
/// Where the volatile files of an instance are: in the unit's runtime directory, which nobody else can fill or take, else on tmpfs. Agent, guard and the
/// next agent agree without a record that could be stale: every place names its instance, and only directories of this user with mode 0700 are looked at,
/// which nobody else can have made. So a place is found again whatever path leads to the data directory, whoever starts the agent, and whatever others have
/// put in its way.
/// </summary>
internal static class GuardPlaces
{
    /// <summary>What directories of this product's begin with.</summary>
    private const string Prefix = "patroni-raft-";
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>Where units have their runtime directories, for an agent that is started by hand beside them.</summary>
    private const string Units = "/run/patroni-raft";

    /// <summary>Places of the instance that exist, the one that was used last first.</summary>
    internal static IReadOnlyList<string> Existing(string dataDir)
    {
        string name = Name(dataDir);
        FileIdentity? identity = Libc.Identify(dataDir);
        List<(string Place, DateTime UsedAt)> found = [];
        foreach (string parent in Parents())
            foreach (string place in Candidates(parent))
                if (Libc.IsPrivateDirectory(place) && IsOf(place, name, dataDir, identity))
                    found.Add((place, File.GetLastWriteTimeUtc(Path.Combine(place, "lease"))));
        // Stable: among equals the order of the parents counts.
        return [.. found.OrderByDescending(static one => one.UsedAt).Select(static one => one.Place)];
    }

    /// <summary>The place that a new instance gets when nothing is in its way.</summary>
    internal static string Proposed(string dataDir) => Path.Combine(Parents()[0], Name(dataDir));

    /// <summary>Makes a place, in the first parent that permits it.</summary>
    internal static (string? Place, string? Problem) Make(string dataDir)
    {
        string name = Name(dataDir), problem = "";
        foreach (string parent in Parents())
        {
            try
            {
                string place = Path.Combine(parent, name);
                if (TryMake(place)) return (place, null);
                // Somebody else has it. The random one is found by what is written in it.
                place = $"{place}-{RandomNumberGenerator.GetHexString(16, lowercase: true)}";
                if (TryMake(place)) return (place, null);
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                problem = problem.Length == 0 ? ErrorText.Of(error) : problem;
            }
        }
        return (null, $"cannot create a directory for the lease file and the guard's socket: {problem}");
    }

    /// <summary>Makes the very directory; false when there is something that this user alone does not own.</summary>
    /// <exception cref="IOException">It cannot be made.</exception>
    internal static bool TryMake(string place)
    {
        // Links are not followed: what another user made could tell us leases that do not exist.
        if (Libc.IsPrivateDirectory(place)) return true;
        if (Path.Exists(place) || new FileInfo(place).LinkTarget is not null) return false;
        Directory.CreateDirectory(place, Private);
        return Libc.IsPrivateDirectory(place);
    }

    /// <summary>Writes whose place it is: the path of the data directory, for people and scripts, then its identity.</summary>
    internal static void Sign(string place, string dataDir)
    {
        string text = Signature(dataDir, Libc.Identify(dataDir));
        string file = Path.Combine(place, "instance");
        // Not truncated when it says so already: on a full file system it could not be written again.
        if (DurableFile.TryRead(file) != text) File.WriteAllText(file, text);
    }

    /// <summary>The path without symbolic links, as far as it exists.</summary>
    internal static string Resolve(string path)
    {
        string full = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        string rest = "";
        for (string? head = full; head is not null; head = Path.GetDirectoryName(head))
        {
            if (Libc.RealPath(head) is { } real) return rest.Length == 0 ? real : Path.Combine(real, rest);
            rest = rest.Length == 0 ? Path.GetFileName(head) : Path.Combine(Path.GetFileName(head), rest);
        }
        return full;
    }

    private static string Name(string dataDir)
    {
        string key = string.Create(CultureInfo.InvariantCulture, $"{Resolve(dataDir)} {Libc.GetEuid()}");
        return $"{Prefix}{StableHash.Of(Encoding.UTF8.GetBytes(key)):x16}";
    }

    private static List<string> Parents() => Parents(Environment.GetEnvironmentVariable("RUNTIME_DIRECTORY"));

    /// <summary>Where places are made and looked for, the safest first.</summary>
    /// <param name="ofUnit">What the service manager says of the unit's runtime directories; null when it says nothing.</param>
    internal static List<string> Parents(string? ofUnit)
    {
        List<string> parents = [];
        foreach (string given in (ofUnit ?? "").Split(':', StringSplitOptions.RemoveEmptyEntries))
            if (Path.IsPathRooted(given)) parents.Add(Path.TrimEndingDirectorySeparator(given));
        try
        {
            if (Directory.Exists(Units))
                foreach (string unit in Directory.EnumerateDirectories(Units))
                    if (Libc.Identify(unit) is { } owned && owned.Owner == Libc.GetEuid() && !parents.Contains(unit) && Candidates(unit).Any())
                        parents.Add(unit);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Not for this user.
        }
        if (Directory.Exists("/dev/shm")) parents.Add("/dev/shm");
        parents.Add("/tmp");
        return parents;
    }

    private static string[] Candidates(string parent)
    {
        try
        {
            return Directory.GetDirectories(parent, Prefix + "*");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static bool IsOf(string place, string name, string dataDir, FileIdentity? identity)
    {
        if (Path.GetFileName(place) == name) return true;
        string[] lines = DurableFile.TryRead(Path.Combine(place, "instance"))?.Split('\n') ?? [];
        if (lines is not [{ Length: > 0 } path, ..]) return false;
        if (path == dataDir) return true;
        // Inodes are used again: the other path must lead to the very same directory now. It is looked at only when it did before.
        return identity is not null && lines is [_, var signed, ..] && signed == Key(identity) && Libc.Identify(path) == identity;
    }

    private static string Signature(string dataDir, FileIdentity? identity) => $"{dataDir}\n{Key(identity)}\n";

    private static string Key(FileIdentity? identity) =>
        identity is { } known ? string.Create(CultureInfo.InvariantCulture, $"{known.Major}:{known.Minor}:{known.Inode}") : "-";
}
