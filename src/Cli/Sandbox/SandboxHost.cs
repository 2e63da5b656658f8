using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using Patroni.Raft.Cli.Sandbox.Cluster;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.Linux.Isolation;

namespace Patroni.Raft.Cli.Sandbox;

/// <summary>The life of a sandbox process: its directory, its reaper, signals and the exit code.</summary>
internal static class SandboxHost
{
    /// <summary>Runs a test, or an interactive cluster if <paramref name="options"/> is null.</summary>
    public static async Task<int> RunAsync(
        SandboxSettings settings, ClientAccess access, string? binDirectory, string transport, TestOptions? options, Terminal terminal)
    {
        TestSession? test = options is null ? null : new(options, terminal);
        test?.PrepareFiles();
        using var interrupts = new Interrupts([PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP]);
        using var stop = new CancellationTokenSource();
        string? error = null;
        Task work = UseDirectoryAsync(terminal, binDirectory, (directory, programs) =>
        {
            HashSet<string> shown = [];
            var plan = new ClusterPlan(directory, settings, programs, transport)
            {
                Access = access,
                Warn = warning =>
                {
                    if (shown.Add(warning)) terminal.Error.WriteLine($"Warning: {warning}");
                },
            };
            return test?.RunAsync(plan, stop.Token) ?? InteractiveSession.RunAsync(plan, terminal, stop.Token);
        }, stop.Token);
        if (await Task.WhenAny(work, interrupts.Received) != work) await stop.CancelAsync();
        try
        {
            await work;
        }
        catch (Exception e) when (e is OperationCanceledException or IOException && interrupts.Received.IsCompleted)
        {
            if (test is null) return 0;
            error = "The sandbox was interrupted.";
        }
        catch (Exception e) when (e is not CliException)
        {
            // Exit code 1 is reserved for a failed run, so even a defect is caught here.
            error = e is IOException or TimeoutException or UnauthorizedAccessException or Win32Exception
                ? e.Message.TrimEnd('.') + (e.Message.Contains('\n') ? "" : ".") : $"The sandbox failed. Please report this as a bug, with these details:\n{e}";
        }

        if (error is not null) terminal.Error.WriteLine($"Error: {error}");
        test?.Finish(error);
        return test?.Report.Failure is not null ? SandboxVerb.RunFailed
            : error is null ? 0
            : interrupts.Received.IsCompleted ? SandboxVerb.Interrupted : SandboxVerb.CannotRun;
    }

    private static async Task UseDirectoryAsync(
        Terminal terminal, string? binDirectory, Func<SandboxDirectory, string, Task> session, CancellationToken cancellation)
    {
        NodeAccount account = NodeAccount.Choose();
        string programs = PostgresPrograms.Find(binDirectory, account);
        if (SandboxHelper.Self.Append(programs).FirstOrDefault(path => !account.CanReach(path)) is { } closed)
            throw new IOException($"The nodes run as user {account.Name}, who cannot access {closed}. Move it, or run the sandbox as an ordinary user");
        SandboxDirectory directory = SandboxDirectory.Choose(account);
        directory.RemoveDeadNeighbors(terminal.Error.WriteLine);
        using Process reaper = await SandboxHelper.StartReaperAsync(directory, cancellation);
        try
        {
            using IDisposable held = directory.Create();
            try
            {
                await session(directory, programs);
            }
            finally
            {
                directory.Remove();
            }
        }
        finally
        {
            reaper.StandardInput.Close();
            _ = reaper.WaitForExit(TimeSpan.FromMinutes(1));
        }
    }
}
