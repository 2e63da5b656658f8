using System.Collections.Concurrent;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>
/// Asks a program for its version, which also finds a missing shared library. A success is remembered for ten minutes,
/// or until the program or the cache of the dynamic linker changes. Thread-safe.
/// </summary>
internal static class ProgramTrial
{
    private const long RememberedMs = 600_000;

    /// <summary>The exit statuses of the dynamic linker and of a shell that cannot start a program.</summary>
    private const int NotExecutable = 126, NotLoaded = 127;

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private static readonly ConcurrentDictionary<string, (string Stamp, long AtMs, string Version)> Known = [];

    /// <summary>Returns why the program cannot run, or else its output. After a timeout, both are null.</summary>
    internal static async Task<(string? Obstacle, string? Version)> RunAsync(
        string program, string argument, CancellationToken cancellation)
    {
        string file = ShellWords.Resolve(program);
        if (Libc.Access(file, Libc.XOk) != 0) return ($"{file} is missing or not executable", null);
        string real = Libc.RealPath(file) ?? file;
        string stamp = $"{real} {File.GetLastWriteTimeUtc(real):O} {File.GetLastWriteTimeUtc("/etc/ld.so.cache"):O}";
        if (Known.TryGetValue(file, out var known) && known.Stamp == stamp && BootClock.NowMs - known.AtMs < RememberedMs)
            return (null, known.Version);

        ToolResult result = await Tool.RunAsync(
            new() { File = file, Arguments = [argument], WorkingDirectory = "/", Environment = Tool.CLocale },
            Limit, cancellation: cancellation);
        if (result.Exit is { Code: NotExecutable or NotLoaded })
            return ($"{file} cannot run ({result.Output.Split('\n')[0]})", null);
        if (!result.IsSuccess) return default;
        Known[file] = (stamp, BootClock.NowMs, result.Output);
        return (null, result.Output);
    }
}
