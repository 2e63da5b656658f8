using System.Text.RegularExpressions;

namespace Patroni.Raft.Linux;

/// <summary>What is mounted on this host, and what should be. Both files have the format of fstab(5).</summary>
/// <param name="MountedFile">The kernel's list of mounts.</param>
/// <param name="ConfiguredFile">The administrator's list.</param>
public sealed partial record MountTable(string MountedFile, string ConfiguredFile)
{
    private const int MaximumLinks = 40;

    /// <summary>The tables of this host.</summary>
    public static MountTable Host { get; } = new("/proc/self/mounts", "/etc/fstab");

    /// <summary>The mount point of the file system that holds a path; null when it is not known.</summary>
    public string? MountPointOf(string path) => Above(path, Read(MountedFile)).MaxBy(static point => point.Length);

    /// <summary>A configured mount point at or above a path that is not mounted; null when there is none.</summary>
    public string? FindUnmounted(string path) => FindUnmounted(path, Read(ConfiguredFile));

    /// <summary>One of the expected mount points that is at or above a path and is not mounted; null when there is none.</summary>
    public string? FindUnmounted(string path, IEnumerable<string> expected) =>
        Read(MountedFile) is [_, ..] mounted
            ? Above(path, expected.Select(static point => Resolve(point))).Except(["/", .. mounted]).FirstOrDefault()
            : null;

    private static IEnumerable<string> Above(string path, IEnumerable<string> points)
    {
        string resolved = Resolve(path) + "/";
        return points.Where(point => resolved.StartsWith(point.TrimEnd('/') + "/", StringComparison.Ordinal));
    }

    /// <summary>Unlike realpath(3), this also follows a link whose target is missing, as a link into an unmounted volume is.</summary>
    private static string Resolve(string path, int links = 0)
    {
        string full = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        if (Path.GetDirectoryName(full) is not { } parent) return full;
        parent = Resolve(parent, links);
        full = Path.Combine(parent, Path.GetFileName(full));
        return links < MaximumLinks && LinkTarget(full) is { } target ? Resolve(Path.Combine(parent, target), links + 1) : full;
    }

    private static string? LinkTarget(string path)
    {
        try
        {
            return new FileInfo(path).LinkTarget;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static string[] Read(string file) =>
    [
        .. (DurableFile.TryRead(file) ?? "").Split('\n')
            .Select(static line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Where(static fields => fields is [[not '#', ..], ['/', ..], ..])
            .Select(static fields => Octal().Replace(fields[1], static code => $"{(char)Convert.ToInt32(code.Groups[1].Value, 8)}")),
    ];

    [GeneratedRegex(@"\\([0-7]{3})")]
    private static partial Regex Octal();
}
