using System.Diagnostics;
using System.Runtime.InteropServices;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// What the agent does when it is process 1, as in a container without an init. Whose parent has died is process 1's to reap. The runtime does that only once
/// it has a terminal or has started a program by itself, and then reaps every child, also a tool whose exit status is waited for (<see cref="ProcessWatch"/>):
/// whoever comes second learns nothing, and a pg_basebackup that succeeded counts as failed. So process 1 has one child, the agent; it hands signals on,
/// reaps, and ends with it.
/// </summary>
public static class FirstProcess
{
    private static readonly (PosixSignal Signal, int Number)[] Signals =
        [(PosixSignal.SIGTERM, Libc.SigTerm), (PosixSignal.SIGINT, Libc.SigInt), (PosixSignal.SIGHUP, Libc.SigHup), (PosixSignal.SIGQUIT, Libc.SigQuit)];

    /// <summary>Whether this process is the first.</summary>
    public static bool IsThis => Environment.ProcessId == 1;

    /// <summary>Runs a program with this process's streams and environment, and hands signals to it; returns its exit code.</summary>
    public static async Task<int> RunAsync(string file, IEnumerable<string> arguments)
    {
        TaskCompletionSource<Process> started = new(TaskCreationOptions.RunContinuationsAsynchronously);
        // Before the start: the kernel drops signals to a process 1 that has no handler for them.
        PosixSignalRegistration[] registrations = [.. Signals.Select(signal => PosixSignalRegistration.Create(signal.Signal, context =>
        {
            context.Cancel = true;
            _ = HandOnAsync(started.Task, signal.Number);
        }))];
        try
        {
            using Process child = Process.Start(new ProcessStartInfo(file, arguments) { UseShellExecute = false })!;
            started.SetResult(child);
            await child.WaitForExitAsync();
            // After a crash of the agent the container should restart at once, while the lease lasts.
            if (IsThis && child.ExitCode == 0) await ContainerShutdown.StopPostgresAsync(Console.Error);
            return child.ExitCode;
        }
        finally
        {
            foreach (PosixSignalRegistration registration in registrations) registration.Dispose();
        }
    }

    private static async Task HandOnAsync(Task<Process> started, int signal)
    {
        Process child = await started;
        if (!child.HasExited) Libc.Kill(child.Id, signal);
    }
}
