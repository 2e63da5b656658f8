using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>Measures the log files of PostgreSQL, which can fill a volume after a change of log_statement, for example.</summary>
public static class LogUsage
{
    /// <summary>The directory of the logging collector, and the state directory with the server's standard error.</summary>
    public static ImmutableArray<LogDirectory> Measure(PostgresSettings settings)
    {
        (uint, uint)? data = DeviceOf(settings.DataDir), wal = DeviceOf(Path.Combine(settings.DataDir, "pg_wal"));
        List<LogDirectory> found = [];
        try
        {
            Add(settings.StateDirectory, "*.log*");
            // The server's own record, current_logfiles, cannot be written on a full volume.
            string? configured = ServerLayers.ValueOf(settings, "log_directory", settings.Parameters.GetValueOrDefault("log_directory"));
            Add(Path.GetFullPath(configured ?? "log", settings.DataDir), "*");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The warning then has its general advice, and the next round measures again.
        }
        return [.. found];

        void Add(string directory, string pattern)
        {
            if (DeviceOf(directory) is not { } device || (device != data && device != wal)) return;
            long bytes = new DirectoryInfo(directory).EnumerateFiles(pattern).Where(static file => file.Exists).Sum(static file => file.Length);
            found.Add(new(directory, bytes, device == data, device == wal));
        }
    }

    private static (uint, uint)? DeviceOf(string path) => Libc.Identify(path) is { } found ? (found.Major, found.Minor) : null;
}
