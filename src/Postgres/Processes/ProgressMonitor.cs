namespace Patroni.Raft.Postgres.Processes;

/// <summary>Watches a program until it is disposed, reports a standstill, and signals when the limit is reached.</summary>
public sealed class ProgressMonitor : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1), ReportAfter = TimeSpan.FromSeconds(10);
    private readonly CancellationTokenSource hung = new();
    private readonly Lock gate = new();
    private readonly ProgressLimit limit;
    private readonly Func<bool> hasAdvanced;
    private readonly int pid;
    private Task<bool>? look;
    private TimeSpan standstill;
    private string reported = "";
    private volatile bool isDisposed;

    internal ProgressMonitor(int pid, ProgressLimit limit, Func<bool> hasAdvanced) =>
        (this.pid, this.limit, this.hasAdvanced) = (pid, limit, hasAdvanced);

    /// <summary>Cancelled when the limit is reached. The caller ends the program.</summary>
    public CancellationToken Hung => hung.Token;

    /// <summary>Watches a server that is asked for a shutdown.</summary>
    /// <param name="postmaster">The server.</param>
    /// <param name="limit">The limit.</param>
    public static ProgressMonitor OfServer(Postmaster postmaster, ProgressLimit limit)
    {
        var activity = new ProcessActivity(postmaster.Pid, isServer: true);
        return Start(postmaster.Pid, limit,
            () => ProcFs.ReadStat(postmaster.Pid) is not { State: 'T' } && activity.HasAdvanced());
    }

    /// <summary>Watches the checkpointer of a server that has clients.</summary>
    /// <param name="postmaster">The server.</param>
    /// <param name="limit">The limit.</param>
    /// <param name="written">Gets the bytes that the checkpointer has written since this call, once a second.</param>
    public static ProgressMonitor OfCheckpoint(Postmaster postmaster, ProgressLimit limit, Action<long> written)
    {
        int pid = ProcFs.ChildrenOf(postmaster.Pid).FirstOrDefault(static child => ProcessActivity.Writer().IsMatch(ProcFs.CommandLineOf(child) ?? ""));
        long before = ProcessActivity.BytesOf(pid);
        var activity = new ProcessActivity(postmaster.Pid, isServer: true) { OnlyWriters = true };
        return Start(pid, limit, () =>
        {
            written(Math.Max(0, ProcessActivity.BytesOf(pid) - before));
            return activity.HasAdvanced();
        });
    }

    /// <summary>Watches a program, its descendants, and the data directory that it fills, if any.</summary>
    internal static ProgressMonitor OfProgram(int pid, ProgressLimit limit, string? dataDir = null)
    {
        var activity = new ProcessActivity(pid, isServer: false);
        DirectoryActivity? files = dataDir is null ? null : new(dataDir);
        return Start(pid, limit,
            () => limit.HasAdvanced?.Invoke() ?? (activity.HasAdvanced() || files?.HasAdvanced() == true));
    }

    /// <summary>Stops watching, and takes back the status message.</summary>
    public void Dispose()
    {
        lock (gate)
        {
            Report("");
            isDisposed = true;
        }
    }

    /// <summary>Counts one interval. Counting, unlike a clock, ignores the time in which the machine was suspended.</summary>
    internal void Count(bool advanced)
    {
        lock (gate)
        {
            if (isDisposed) return;
            standstill = advanced && !hung.IsCancellationRequested ? TimeSpan.Zero : standstill + Interval;
            string what = $"{limit.Name} (process {pid}) makes no progress";
            Report((standstill < ReportAfter || limit.AwaitsOtherHost?.Invoke() == true) && standstill < limit.Standstill / 2 ? ""
                : limit.Standstill == TimeSpan.MaxValue ? $"{what}; check what the process is waiting for, and kill it if it hangs"
                : standstill < limit.Standstill + ReportAfter
                    ? $"{what}, and will be killed after {limit.Standstill.TotalSeconds:0.#} s without progress; check "
                        + "what the process is waiting for"
                    : $"{what}, and could not be killed; check the disks, or kill it as root");
            if (standstill >= limit.Standstill) _ = hung.CancelAsync();
        }
    }

    /// <summary>Watches work whose progress the caller measures.</summary>
    internal static ProgressMonitor Start(int pid, ProgressLimit limit, Func<bool> hasAdvanced)
    {
        var monitor = new ProgressMonitor(pid, limit, hasAdvanced);
        _ = monitor.RunAsync();
        return monitor;
    }

    private async Task RunAsync()
    {
        while (true)
        {
            await Task.Delay(Interval);
            if (isDisposed) return;
            // A look can hang on the same disk as the program. One that fails is no evidence of a standstill.
            look ??= Task.Run(hasAdvanced);
            bool isDone = await Task.WhenAny(look, Task.Delay(Interval)) == look;
            Count(isDone && (look.Exception is not null || look.Result));
            if (isDone) look = null;
        }
    }

    private void Report(string message)
    {
        if (message != reported) limit.Report?.Invoke(reported = message);
    }
}
