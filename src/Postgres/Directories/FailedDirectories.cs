using System.Globalization;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// What attempts to create a cluster left, moved away to be looked at: <c>DIR.failed-TIMESTAMP</c>. A mark in each says that this program moved it; the last
/// two of them are kept. Of a method of the user's own the first is kept too: it may have moved into it what nobody else has.
/// </summary>
internal static class FailedDirectories
{
    internal const string MarkName = "patroni.raft.failed";
    private const int Kept = 2;
    private const string StampFormat = "yyyyMMddHHmmssfff";
    private const string CustomMark = "custom\n";

    internal static string Stamp() => DateTime.UtcNow.ToString(StampFormat, CultureInfo.InvariantCulture);

    internal static void Mark(string directory, bool isCustom) => DurableFile.Write(Path.Combine(directory, MarkName), isCustom ? CustomMark : "initdb\n");

    /// <summary>Deletes the older ones.</summary>
    internal static void Prune(string directory, string dataDir)
    {
        string prefix = Path.GetFileName(directory.TrimEnd('/')) + AttachedDirectories.FailedSuffix;
        try
        {
            string[] failed = [.. Directory.EnumerateDirectories(Path.GetDirectoryName(directory.TrimEnd('/'))!, prefix + "*")
                .Where(path => IsOurs(path, prefix)).Order(StringComparer.Ordinal)];
            int first = failed.Length > 0 && DurableFile.ReadOrNull(Path.Combine(failed[0], MarkName)) == CustomMark ? 1 : 0;
            foreach (string old in failed.Skip(first).SkipLast(Kept)) LiveData.TryDelete(old, dataDir);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next failure tries again.
        }
    }

    private static bool IsOurs(string path, string prefix) =>
        new FileInfo(path).LinkTarget is null && File.Exists(Path.Combine(path, MarkName))
        && DateTime.TryParseExact(Path.GetFileName(path)[prefix.Length..], StampFormat, CultureInfo.InvariantCulture, DateTimeStyles.None, out _);
}
