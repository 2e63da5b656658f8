using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// Removes lock files that a power loss left and that PostgreSQL does not remove itself. It refuses to start when a lock file is empty, does not begin with a
/// process ID, or names an ID that another process of its user has by now (CreateLockFile in miscinit.c).
/// </summary>
public static class StaleLockFiles
{
    private static readonly TimeSpan SettingLimit = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Removes a damaged postmaster.pid. An intact one stays, because PostgreSQL uses it to look for shared memory that is still attached.
    /// </summary>
    /// <returns>The file that was removed, or null.</returns>
    public static string? RemovePidFile(InstanceController controller) =>
        Remove(Path.Combine(controller.DataDir, PostmasterPidFile.FileName), IsDamaged, controller);

    /// <summary>Removes the locks of this instance's Unix sockets, if they are damaged or name its data directory.</summary>
    /// <returns>The files that were removed.</returns>
    public static async Task<IReadOnlyList<string>> RemoveSocketLocksAsync(PostgresSettings settings, InstanceController controller,
        CancellationToken cancellation)
    {
        // The directories may come from any configuration file, or be the default of this build of PostgreSQL.
        ToolResult result = await Tool.RunAsync(new()
        {
            File = settings.Binary("postgres"),
            Arguments = ["-D", settings.DataDir, $"--config_file={new ServerConfiguration(settings).ConfigurationFile}", "-C", "unix_socket_directories"],
            WorkingDirectory = "/",
            Environment = Tool.CLocale,
        }, SettingLimit, cancellation: cancellation);
        if (!result.IsSuccess) return [];
        bool IsStale(string text) => IsDamaged(text) || (text.Split('\n') is [_, var owner, ..] && owner == settings.DataDir.TrimEnd('/'));
        // Warnings come before the value. A name that begins with @ is an abstract socket, which has no lock file.
        return
        [
            .. result.Output.TrimEnd().Split('\n')[^1].Split(',', StringSplitOptions.TrimEntries).Select(static directory => directory.Trim('"'))
                .Where(static directory => directory is [not '@', ..])
                .Select(directory => Remove(Path.Combine(settings.DataDir, directory, $".s.PGSQL.{settings.Port}.lock"), IsStale, controller))
                .OfType<string>(),
        ];
    }

    private static bool IsDamaged(string text) => PostmasterPidFile.Parse(text) is null;

    private static string? Remove(string path, Func<string, bool> isStale, InstanceController controller)
    {
        // In this order: a postmaster enters the data directory before it creates a lock file, so the scan finds one that is just writing this file.
        if (DurableFile.TryRead(path) is not { } text || !isStale(text) || controller.VerifyStopped() is null) return null;
        // If this fails, PostgreSQL's own error names the file.
        return Libc.Unlink(path) == 0 ? path : null;
    }
}
