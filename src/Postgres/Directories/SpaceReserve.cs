namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// A file in <c>pg_wal</c> that holds space for the agent's own small writes on a full disk. It is released in steps that
/// are too small to let PostgreSQL continue. The reserve is optional, so errors are ignored.
/// </summary>
/// <param name="dataDir">The data directory.</param>
public sealed class SpaceReserve(string dataDir)
{
    /// <summary>Base backups skip the content of <c>pg_wal</c>, and pg_rewind copies no name with this prefix.</summary>
    public const string FileName = "pgsql_tmp.reserve";

    private const long Bytes = 16L << 20, StepBytes = 2L << 20;
    private readonly string path = Path.Combine(dataDir, "pg_wal", FileName);

    /// <summary>Allocates the whole reserve.</summary>
    public void Fill() => Try(() =>
    {
        if (new FileInfo(path) is { Exists: true, Length: Bytes }) return;
        using var file = new FileStream(path, new FileStreamOptions
        {
            Mode = FileMode.Create, Access = FileAccess.Write, PreallocationSize = Bytes, UnixCreateMode = DataFileMode.Of(dataDir),
        });
        file.SetLength(Bytes);
    });

    /// <summary>Releases one step, if almost nothing is free.</summary>
    public void Use() => Try(() =>
    {
        if (!File.Exists(path) || new DriveInfo(path).AvailableFreeSpace >= StepBytes / 2) return;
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
