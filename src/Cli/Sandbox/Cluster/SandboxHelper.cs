using System.Diagnostics;
using System.Runtime.InteropServices;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Linux.Isolation;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>The internal commands of a sandbox: the reaper, which cleans up after a SIGKILL, and the implementation of <c>crash-node</c>.</summary>
internal static class SandboxHelper
{
    public const string Verb = "sandbox-helper";

    /// <summary>The command line of this program.</summary>
    public static string[] Self => [GuardCommand.ThisProgram().File, .. GuardCommand.ThisProgram().Arguments];

    public static int Run(string[] args)
    {
        try
        {
            switch (args)
            {
                case ["reap", var path] when SandboxDirectory.IsSandbox(path):
                    Reap(new(path, NodeAccount.Choose()));
                    return 0;
                case ["crash", var path, var node] when SandboxDirectory.IsSandbox(path) && SandboxDirectory.NodeNames.Contains(node):
                    new SandboxDirectory(path, NodeAccount.Choose()).Crash(node);
                    return 0;
                default:
                    Console.Error.WriteLine(args is ["crash", ..]
                        ? $"Error: Name one node: {string.Join(", ", SandboxDirectory.NodeNames)}." : "Error: This command is internal to the sandbox.");
                    return 2;
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Console.Error.WriteLine($"Error: {ErrorText.Of(e)}.");
            return 1;
        }
    }

    /// <summary>Starts the reaper. The reaper removes the sandbox when its standard input is closed, which the death of this process also does.</summary>
    public static async Task<Process> StartReaperAsync(SandboxDirectory directory, CancellationToken cancellation)
    {
        var start = new ProcessStartInfo(Self[0], [.. Self[1..], Verb, "reap", directory.Path])
        { RedirectStandardInput = true, RedirectStandardOutput = true, WorkingDirectory = "/" };
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        Process reaper = Process.Start(start)!;
        string? greeting = await reaper.StandardOutput.ReadLineAsync(cancellation).AsTask().WaitAsync(TimeSpan.FromMinutes(1), cancellation);
        return greeting is not null ? reaper : throw new IOException("The sandbox's cleanup process exited at its start");
    }

    private static void Reap(SandboxDirectory directory)
    {
        MarkedProcesses.Detach();
        // CI systems signal all processes of a cancelled job.
        using var term = PosixSignalRegistration.Create(PosixSignal.SIGTERM, static context => context.Cancel = true);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, static context => context.Cancel = true);
        Console.OpenStandardOutput().Write("ready\n"u8);
        Console.OpenStandardInput().CopyTo(Stream.Null);
        directory.Remove();
    }
}
