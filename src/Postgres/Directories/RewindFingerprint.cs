using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// The names, sizes and modification times in a data directory before pg_rewind runs. pg_rewind works in path order and truncates every file that is not
/// relation data, so it changes base/ before it writes to pg_wal. Other WAL files are therefore left out: restore_command adds some before the first change.
/// </summary>
/// <param name="Boot">The boot of the machine in which it was taken.</param>
/// <param name="All">A digest of all files except WAL.</param>
/// <param name="Databases">A digest of base/ and global/, which an operator does not edit.</param>
/// <param name="Wal">The segments that every run of pg_rewind reads and that the leader cannot supply, as <c>name:size:time</c>, separated by commas.</param>
internal sealed record RewindFingerprint(string Boot, string All, string Databases, string Wal)
{
    /// <summary>Takes the fingerprint. It reads no file contents.</summary>
    internal static RewindFingerprint Take(string dataDir, IEnumerable<string> segments)
    {
        using IncrementalHash all = IncrementalHash.CreateHash(HashAlgorithmName.SHA256), databases = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach ((string path, FileSystemInfo entry) in DataFiles.Walk(dataDir))
        {
            // The agent itself writes the owner file and the copy of the dynamic configuration at any time.
            if (IsIn(path, "pg_wal/") || IsIn(path, "pg_dynshmem/") || IsIn(path, DataDirectory.DynamicConfigurationFile)) continue;
            byte[] line = Encoding.UTF8.GetBytes(Describe(path, entry) + "\0");
            all.AppendData(line);
            if (IsIn(path, "base/") || IsIn(path, "global/")) databases.AppendData(line);
        }
        IEnumerable<FileInfo> wal = segments.Distinct().Select(name => new FileInfo(Path.Combine(dataDir, "pg_wal", name))).Where(static file => file.Exists);
        return new(DirectoryWork.BootId(), Convert.ToHexString(all.GetHashAndReset()), Convert.ToHexString(databases.GetHashAndReset()),
            string.Join(',', wal.Select(static file => Describe(file.Name, file))));
    }

    /// <summary>Takes the fingerprint again, for comparison with this one.</summary>
    internal RewindFingerprint Retake(string dataDir) =>
        Take(dataDir, Wal.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(static segment => segment.Split(':')[0]));

    internal string Format() => $"{Boot} {All} {Databases} {Wal}";

    internal static RewindFingerprint? Parse(string? text) =>
        text?.Split(' ') is [var boot, var all, var databases, var wal] ? new(boot, all, databases, wal) : null;

    private static bool IsIn(string path, string prefix) => path.StartsWith(prefix, StringComparison.Ordinal);

    private static string Describe(string name, FileSystemInfo entry) =>
        entry is FileInfo { Exists: true } file ? string.Create(CultureInfo.InvariantCulture, $"{name}:{file.Length}:{file.LastWriteTimeUtc.Ticks}") : name;
}
