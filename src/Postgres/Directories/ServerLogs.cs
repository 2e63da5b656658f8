using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Moves the files of <c>logging_collector</c> from the data directory to the state directory. A rewind or a re-clone would replace
/// them with the source's files, and they usually describe the failure that made the repair necessary.
/// </summary>
public static partial class ServerLogs
{
    private const int MostCopies = 5;

    /// <summary>The state directory may share its disk with the Raft log.</summary>
    private const long ReserveBytes = 1L << 30;

    /// <summary>The directory that holds one subdirectory for each repair.</summary>
    public static string RootOf(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "saved-logs");

    /// <summary>Saves the logs of a stopped server. A failure is only logged, because the repair matters more.</summary>
    public static void Save(PostgresSettings settings, ILogger logger)
    {
        try
        {
            // A copy that is unfinished or was never started has only the logs of its source.
            if (!DataDirectory.HasCluster(settings.DataDir) || DataDirectory.WasNeverStarted(settings.DataDir)
                || DirectoryWork.Find(settings.StateDirectory, settings.DataDir) is not null) return;
            FileInfo[] files = [.. DirectoriesIn(settings.DataDir).SelectMany(static directory => directory.GetFiles())
                .Where(static file => file.LinkTarget is null).OrderByDescending(static file => file.LastWriteTimeUtc)];
            if (files.Length == 0) return;
            StateDirectory.Create(settings.StateDirectory);
            StateDirectory.Create(RootOf(settings));
            foreach (string old in Directory.GetDirectories(RootOf(settings)).OrderDescending(StringComparer.Ordinal).Skip(MostCopies - 1))
                Directory.Delete(old, recursive: true);
            string target = Path.Combine(RootOf(settings), FailedDirectories.Stamp());
            StateDirectory.Create(target);
            int saved = Move(files, settings.DataDir, target);
            LogSaved(logger, saved, files.Length, target);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogFailed(logger, RootOf(settings), ErrorText.Of(error));
        }
    }

    /// <summary>Moves the files in their order. On another file system, it stops before the disk becomes full.</summary>
    private static int Move(FileInfo[] files, string dataDir, string target)
    {
        static (uint, uint) DeviceOf(string place) => Libc.Identify(place) is { } found ? (found.Major, found.Minor) : default;
        long room = DeviceOf(dataDir) == DeviceOf(target) ? long.MaxValue : new DriveInfo(target).AvailableFreeSpace - ReserveBytes;
        int moved = 0;
        foreach (FileInfo file in files)
        {
            if ((room -= file.Length) < 0) break;
            string path = Path.Combine(target, Path.GetRelativePath(dataDir, file.FullName));
            StateDirectory.Create(Path.GetDirectoryName(path)!);
            file.MoveTo(path, overwrite: true);
            moved++;
        }
        return moved;
    }

    /// <summary>The default directory, and those that the last server used, whichever configuration file named them.</summary>
    private static IEnumerable<DirectoryInfo> DirectoriesIn(string dataDir) =>
        (DurableFile.TryRead(Path.Combine(dataDir, "current_logfiles")) ?? "").Split('\n')
            .Select(static line => line.Split(' ', 2) is [_, var file] ? Path.GetDirectoryName(file) : null).OfType<string>().Append("log")
            .Select(directory => Path.GetRelativePath(dataDir, Path.Combine(dataDir, directory))).Distinct()
            .Where(relative => HoldsOnlyLogs(dataDir, relative.Split('/')))
            .Select(relative => new DirectoryInfo(Path.Combine(dataDir, relative)));

    /// <summary>Excludes PostgreSQL's own directories, and places outside the data directory, which no repair touches.</summary>
    private static bool HoldsOnlyLogs(string dataDir, string[] parts) =>
        parts[0] is not ("." or ".." or "base" or "global")
        && (!parts[0].StartsWith("pg_", StringComparison.Ordinal) || parts[0] is "pg_log" or "pg_logs")
        && Enumerable.Range(1, parts.Length)
            .All(count => new DirectoryInfo(Path.Combine([dataDir, .. parts[..count]])) is { Exists: true, LinkTarget: null });

    [LoggerMessage(Level = LogLevel.Information, Message = "Moved {Saved} of {Found} PostgreSQL log files to {Path}")]
    private static partial void LogSaved(ILogger logger, int saved, int found, string path);

    [LoggerMessage(Level = LogLevel.Warning, Message = "The PostgreSQL log files could not be moved to {Path}: {Reason}")]
    private static partial void LogFailed(ILogger logger, string path, string reason);
}
