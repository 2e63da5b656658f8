using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Tells a volume that is not mounted yet from a directory that an operator emptied. A clone into an unmounted mount point would be hidden by the mount, or
/// would continue in the real data. PostgreSQL started without its WAL or a tablespace would write to the wrong disk.
/// </summary>
/// <param name="recordDirectory">Where the mount points are recorded. It must exist without the data volume, so the state directory does not qualify.</param>
/// <param name="mounts">The mount tables.</param>
public sealed class DataVolumes(string recordDirectory, MountTable mounts)
{
    /// <summary>Name of the file that lists the mount points on which PostgreSQL last ran, one per line.</summary>
    public const string FileName = "data-volumes";

    private string RecordFile => Path.Combine(recordDirectory, FileName);

    /// <summary>Records the volumes of a running server.</summary>
    /// <returns>False when the record could not be written.</returns>
    public bool Record(string dataDir)
    {
        try
        {
            string? own = mounts.MountPointOf(recordDirectory);
            IEnumerable<string> points = AttachedDirectories.Links(dataDir).Select(static link => link.Target).Prepend(dataDir)
                .Select(mounts.MountPointOf).OfType<string>().Where(point => point != own && point != "/").Distinct();
            string text = string.Concat(points.Select(static point => point + "\n"));
            if (text != (DurableFile.ReadOrNull(RecordFile) ?? "")) DurableFile.Write(RecordFile, text);
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>
    /// Names a volume that is not mounted, and the next step; null when none is missing. A directory that has its files needs no volume, because an operator
    /// may have moved the files to another disk.
    /// </summary>
    public string? WhyMissing(PostgresSettings settings)
    {
        try
        {
            return WithoutFiles(settings).Select(WhyMissing).FirstOrDefault(static reason => reason is not null);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The inspection of the directory and the disk probe report this.
            return null;
        }
    }

    private string? WhyMissing(string path)
    {
        IEnumerable<string> recorded = (DurableFile.TryRead(RecordFile) ?? "").Split('\n').Where(static line => line.StartsWith('/'));
        (string? point, string source) = mounts.FindUnmounted(path) is { } configured
            ? (configured, mounts.ConfiguredFile)
            : (mounts.FindUnmounted(path, recorded), RecordFile);
        return point is null ? null : $"{point} is not mounted; mount it, or remove its line from {source} if the volume is no longer used";
    }

    private static IEnumerable<string> WithoutFiles(PostgresSettings settings)
    {
        if (DataDirectory.HasCluster(settings.DataDir))
        {
            return AttachedDirectories.Links(settings.DataDir)
                .Where(static link => !Contains(link.Target, link.IsWal ? "0*" : "PG_*")).Select(static link => link.Target);
        }
        IEnumerable<string> walDirectories = settings.InitdbOptions
            .Concat(settings.CreateReplicaMethods.Where(static method => method.IsBaseBackup).SelectMany(static method => method.Options))
            .Where(static option => option is { Name: "waldir" or "xlogdir", Value: ['/', ..] }).Select(static option => option.Value!);
        return [settings.DataDir, .. AttachedDirectories.Read(settings).Select(static directory => directory.Path), .. walDirectories];
    }

    private static bool Contains(string directory, string pattern) =>
        Directory.Exists(directory) && Directory.EnumerateFileSystemEntries(directory, pattern).Any();
}
