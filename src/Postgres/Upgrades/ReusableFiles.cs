using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>
/// The primary's relation files as of its shutdown checkpoint. The servers of pg_upgrade can write to them afterwards, and no
/// standby replays those writes. A standby may therefore reuse only a file that still has its length and its modification time.
/// </summary>
internal sealed class ReusableFiles
{
    private readonly Dictionary<FileIdentity, (string Path, long Length, DateTime Modified)> files = [];

    /// <summary>Records files, whose paths are relative to the stopped data directory.</summary>
    public ReusableFiles(string dataDir, IEnumerable<string> paths)
    {
        foreach (string path in paths)
        {
            var file = new FileInfo(Path.Combine(dataDir, path));
            files[Identify(file)] = (path, file.Length, file.LastWriteTimeUtc);
        }
    }

    /// <summary>On a file system that stores whole seconds, a write within the same second would not show.</summary>
    public Task AwaitNextTimestampAsync(CancellationToken cancellation) =>
        files.Values.Any(static file => file.Modified.Ticks % TimeSpan.TicksPerSecond == 0 && (DateTime.UtcNow - file.Modified).Duration().TotalMinutes < 1)
            ? Task.Delay(TimeSpan.FromSeconds(1), cancellation)
            : Task.CompletedTask;

    /// <summary>The old path of a file that pg_upgrade has linked, and whether the file has changed; null for any other file.</summary>
    public (string Path, bool HasChanged)? Find(FileInfo file) => files.TryGetValue(Identify(file), out (string Path, long Length, DateTime Modified) old)
        ? (old.Path, old.Length != file.Length || old.Modified != file.LastWriteTimeUtc)
        : null;

    private static FileIdentity Identify(FileInfo file) =>
        Libc.Identify(file.FullName) ?? throw new IOException($"cannot access {file.FullName}: {Libc.Describe(Libc.LastError)}");
}
