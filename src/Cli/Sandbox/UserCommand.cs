using System.Diagnostics;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.Cli.Sandbox.Cluster;
using Patroni.Raft.Cli.Sandbox.Reports;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Cli.Sandbox;

/// <summary>The user's command during one run. A command that succeeds before the last fault has ended is started again.</summary>
internal sealed class UserCommand : IAsyncDisposable
{
    private static readonly TimeSpan RepeatPause = TimeSpan.FromMilliseconds(200);

    private readonly SandboxCluster cluster;
    private readonly TestOptions options;
    private readonly CancellationTokenSource ending = new();
    private readonly Task<Failure?> result;

    public UserCommand(SandboxCluster cluster, TestOptions options)
    {
        (this.cluster, this.options) = (cluster, options);
        result = options.Command.Count == 0 ? Task.FromResult<Failure?>(null) : RunAsync();
    }

    public bool HasFailed => result.IsFaulted || result is { IsCompletedSuccessfully: true, Result: not null };

    /// <summary>Completes after the last execution. Null without a command.</summary>
    public Task? Ended => options.Command.Count > 0 ? result : null;

    public bool HasEnded => Ended is { IsCompleted: true };

    private string ReadyFile => $"{cluster.Plan.Directory.Own}/ready";

    private string DoneFile => $"{cluster.Plan.Directory.Own}/done";

    /// <summary>Waits until the command allows faults.</summary>
    public async Task<Failure?> ReadyAsync(CancellationToken cancellation)
    {
        try
        {
            await Poll.UntilAsync("the command to create $SANDBOX_READY_FILE", options.Timeout,
                () => Task.FromResult(File.Exists(ReadyFile) || result.IsCompleted), cancellation);
            return null;
        }
        catch (TimeoutException e)
        {
            return new(Failure.CommandTimeout, e.Message);
        }
    }

    /// <summary>Tells the command that the faults are over, and waits for its result.</summary>
    public async Task<Failure?> FinishAsync(CancellationToken cancellation)
    {
        await File.WriteAllTextAsync(DoneFile, "", cancellation);
        try
        {
            return await result.WaitAsync(options.Timeout, cancellation);
        }
        catch (TimeoutException)
        {
            return new(Failure.CommandTimeout, $"The command was still running {options.Timeout.TotalSeconds:F0} s after the last fault. See --timeout.");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await ((Task)result).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cluster.Plan.Directory.CommandProcesses.Kill();
        ending.Dispose();
    }

    private async Task<Failure?> RunAsync()
    {
        InheritedSignals.PassDefaultPipeSignal();
        // Through the shell's exec, because .NET would look for the program in its own directory and the working directory before PATH.
        var start = new ProcessStartInfo("/bin/sh", ["-c", "exec \"$0\" \"$@\"", .. options.Command]);
        foreach (string name in ClientVariables.Removed) start.Environment.Remove(name);
        foreach ((string name, string value) in ClientVariables.Of(cluster, options.IsSingleHost)) start.Environment[name] = value;
        start.Environment["SANDBOX_READY_FILE"] = ReadyFile;
        start.Environment["SANDBOX_DONE_FILE"] = DoneFile;
        for (int execution = 1; ; execution++)
        {
            using Process process = cluster.Plan.Directory.CommandProcesses.Start(start);
            await process.WaitForExitAsync(ending.Token);
            if (process.ExitCode != 0)
            {
                return new(Failure.CommandFailed, $"The command exited with code {process.ExitCode}" + (execution == 1 ? "."
                    : $" in execution {execution}. If the command cannot run twice on the same database, use --once."))
                { IsInRepetition = execution > 1 };
            }
            if (options.WaitsForReady && !File.Exists(ReadyFile))
                return new(Failure.CommandFailed, "The command ended without creating $SANDBOX_READY_FILE, which --wait-ready waits for.");
            if (options.Once || File.Exists(DoneFile)) return null;
            await Task.Delay(RepeatPause, ending.Token);
            if (File.Exists(DoneFile)) return null;
        }
    }
}
