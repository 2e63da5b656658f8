using System.Collections;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// The command line and the environment of this process, with which an agent executes the installed program again. The process id
/// stays, so systemd and container runtimes see no exit.
/// </summary>
public sealed class OwnProgram
{
    private const int MostChildren = 256;
    private static readonly TimeSpan CheckLimit = TimeSpan.FromMinutes(5);
    private readonly string[] command = File.ReadAllText("/proc/self/cmdline").Split('\0')[..^1];
    private readonly string[] environment =
        [.. Environment.GetEnvironmentVariables().Cast<DictionaryEntry>().Select(static entry => $"{entry.Key}={entry.Value}")];

    /// <summary>Call this at the start, before the program can have been replaced on the disk.</summary>
    public OwnProgram()
    {
        // An upgrade may point a symbolic link to another file.
        string called = ShellWords.Resolve(command[0]);
        command[0] = Environment.ProcessPath is { } file && Libc.RealPath(called) != file ? file : called;
        // The children of the previous run, such as the guard, must be reaped when they end.
        using ProcessTable table = new();
        using PidSet children = new(MostChildren);
        _ = table.Family(Environment.ProcessId, children);
        for (int i = 0; i < children.Count; i++) _ = ProcessWatch.TryOpen(children[i]);
    }

    /// <summary>Why the installed program cannot run or rejects the configuration, or null.</summary>
    public async Task<string?> CheckAsync(CancellationToken cancellation)
    {
        ToolResult result = await Tool.RunAsync(new()
        {
            File = command[0],
            Arguments = [.. command[1..], "--validate-config", "--ignore-listen-port"],
            WorkingDirectory = ".",
            WholeEnvironment = environment,
        }, CheckLimit, cancellation: cancellation);
        return result.IsSuccess ? null : $"the installed program would not start ({result.Describe()}). Correct the installation or the configuration";
    }

    /// <summary>Replaces this process. Returns only the error.</summary>
    public IOException Execute()
    {
        HostNetwork.PassRightsOn();
        Libc.PassRights(HostNetwork.PassedOn);
        DescriptorLimit.GiveBack(Environment.ProcessId);
        return HostCalls.Execute(command, environment);
    }
}
