using System.IO.Compression;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Keeps the older parts of a log compressed, for a week and within a size limit.</summary>
internal static class LogArchive
{
    private static readonly TimeSpan Retention = TimeSpan.FromDays(7);

    /// <summary>Stores a part as <c>LOG.until-TIME.gz</c>, and deletes the parts that are too old or do not fit.</summary>
    /// <param name="log">The current file.</param>
    /// <param name="part">The file with the part. It may be missing.</param>
    /// <param name="maximumBytes">The limit for all compressed parts together.</param>
    /// <param name="now">The time in UTC.</param>
    internal static void Add(string log, string part, long maximumBytes, DateTime now)
    {
        if (File.Exists(part)) Compress(part, UnusedName(log, File.GetLastWriteTimeUtc(part)));

        long total = 0;
        FileInfo[] stored = new FileInfo(log).Directory!.GetFiles($"{Path.GetFileName(log)}.until-*.gz");
        foreach (FileInfo file in stored.OrderByDescending(static file => file.LastWriteTimeUtc))
        {
            total += file.Length;
            if (total > maximumBytes || now - file.LastWriteTimeUtc > Retention) file.Delete();
        }
    }

    private static string UnusedName(string log, DateTime until)
    {
        string stem = $"{log}.until-{until:yyyyMMdd'T'HHmmss}", name = $"{stem}.gz";
        for (int number = 2; File.Exists(name); number++) name = $"{stem}_{number}.gz";
        return name;
    }

    private static void Compress(string source, string target)
    {
        var options = new FileStreamOptions
        {
            Mode = FileMode.Create,
            Access = FileAccess.Write,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        };
        try
        {
            using (FileStream input = File.OpenRead(source))
            using (var output = new GZipStream(new FileStream(target, options), CompressionLevel.Optimal))
                input.CopyTo(output);
            File.SetLastWriteTimeUtc(target, File.GetLastWriteTimeUtc(source));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The rotation must also free space on a full disk.
            File.Delete(target);
        }
    }
}
