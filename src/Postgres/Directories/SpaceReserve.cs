using Patroni.Raft.StateMachine.Space;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// A file that holds space for the agent's own small writes on a full disk. It is released in steps that are too small
/// to let PostgreSQL continue. The reserve is optional, so errors are ignored.
/// </summary>
public sealed class SpaceReserve
{
    /// <summary>Base backups skip the content of <c>pg_wal</c>, and pg_rewind copies no name with this prefix.</summary>
    public const string FileName = "pgsql_tmp.reserve";

    private const long StepBytes = 2L << 20;
    private readonly string path;
    private readonly long bytes;
    private readonly Func<UnixFileMode> mode;

    private SpaceReserve(string path, long bytes, Func<UnixFileMode> mode) =>
        (this.path, this.bytes, this.mode) = (path, bytes, mode);

    /// <summary>The reserve in <c>pg_wal</c>, for a disk that PostgreSQL fills.</summary>
    public static SpaceReserve ForWal(string dataDir) =>
        new(Path.Combine(dataDir, "pg_wal", FileName), 16L << 20, () => DataFileMode.Of(dataDir));

    /// <summary>The reserve for a disk that a clone or a rewind fills. Both delete the one in <c>pg_wal</c>.</summary>
    public static SpaceReserve ForDirectoryWork(string stateDirectory) => new(
        DirectoryWork.PathIn(stateDirectory) + ".reserve",
        4L << 20,
        static () => UnixFileMode.UserRead | UnixFileMode.UserWrite);

    /// <summary>Allocates the reserve, but at most half of the free space. Never makes it smaller.</summary>
    public void Fill() => Try(() =>
    {
        long held = new FileInfo(path) is { Exists: true } present ? present.Length : 0;
        long length = Math.Min(bytes, new DriveInfo(Path.GetDirectoryName(path)!).AvailableFreeSpace / 2);
        // The disk may have filled since the probe on which the caller relies.
        if (length <= held) return;
        using var file = new FileStream(path, new FileStreamOptions
        {
            Mode = FileMode.Create, Access = FileAccess.Write, PreallocationSize = length, UnixCreateMode = mode(),
        });
        file.SetLength(length);
    });

    /// <summary>Releases the whole reserve.</summary>
    public void Remove() => Try(() => File.Delete(path));

    /// <summary>Releases one step, if almost nothing is free.</summary>
    public void Use() => Try(() =>
    {
        if (!File.Exists(path) || new DriveInfo(path).AvailableFreeSpace >= SpaceRules.ExhaustedBytes) return;
        using var file = new FileStream(path, FileMode.Open, FileAccess.Write);
        file.SetLength(Math.Max(0, file.Length - StepBytes));
    });

    private static void Try(Action change)
    {
        try
        {
            change();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The disk probe reports a disk that fails.
        }
    }
}
