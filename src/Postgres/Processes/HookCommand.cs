using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Runs a user's command that the agent waits for (<c>pre_promote</c>, <c>before_stop</c>), as Patroni does it: without a shell.</summary>
public static class HookCommand
{
    private static readonly TimeSpan KillLimit = TimeSpan.FromSeconds(2), StartLimit = TimeSpan.FromMinutes(5);

    /// <summary>Runs it; null when it is not configured or succeeded, else why not.</summary>
    /// <param name="command">Split into words as a shell does it.</param>
    /// <param name="limit">When it is killed, with everything that it started.</param>
    /// <param name="cancellation">Kills it too.</param>
    /// <param name="progress">Kills it earlier when it makes no progress.</param>
    /// <param name="appended">Further arguments.</param>
    public static async Task<string?> RunAsync(
        string? command, TimeSpan limit, CancellationToken cancellation, ProgressLimit? progress = null, string[]? appended = null)
    {
        if (string.IsNullOrWhiteSpace(command)) return null;
        if (ShellWords.Split(command) is not [var file, .. var arguments]) return "the command has an unclosed quote";
        string program = PublicText.OfProgram(file);
        // It writes where the agent does: no file that cannot be opened may keep a promotion up.
        // A program on a file system that hangs cannot even be started or killed. Whoever waits for the command goes on all the same, and the pool keeps its
        // threads however often it is tried.
        Task<(ChildProcess? Child, string? Error)> starting = Task.Factory.StartNew(() => ChildProcess.Start(
            ChildSpec.OfUser(file, [.. arguments, .. appended ?? []]) with { SharesOutput = true }),
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(limit);
        ProgressMonitor? monitor = null;
        try
        {
            (ChildProcess? child, string? error) =
                await starting.WaitAsync(progress?.Standstill < StartLimit ? progress.Standstill : StartLimit, timeout.Token);
            if (child is null) return $"'{program}' could not be run: {error}";
            monitor = progress is null ? null : ProgressMonitor.OfProgram(child.Pid, progress);
            ProcessExit exit = await child.Exited.WaitAsync(timeout.Token).WaitAsync(monitor?.Hung ?? default);
            child.Dispose();
            return exit.IsSuccess ? null : $"'{program}' failed ({exit})";
        }
        catch (Exception error) when (error is OperationCanceledException or TimeoutException)
        {
            bool isHung = progress is not null && !timeout.IsCancellationRequested;
            await Task.WhenAny(EndAsync(starting), Task.Delay(KillLimit, CancellationToken.None));
            return cancellation.IsCancellationRequested
                ? $"'{program}' was killed, because the operation was cancelled"
                : error is TimeoutException && !(progress?.Standstill < StartLimit) ? $"'{program}' could not be started; check its file system"
                : isHung ? progress!.Failure
                : $"'{program}' did not finish within {limit.TotalSeconds:0} s";
        }
        finally
        {
            monitor?.Dispose();
        }
    }

    private static async Task EndAsync(Task<(ChildProcess? Child, string? Error)> starting)
    {
        using ChildProcess? child = (await starting).Child;
        if (child is null) return;
        child.KillGroup();
        await child.Exited;
    }
}
