using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// The only component that launches, promotes, stops and kills PostgreSQL. It knows processes, signal files and the epoch it was
/// told, and nothing else: no SQL, no configuration, no decision. Thread-safe; a fence does not wait for a stop that hangs.
/// </summary>
public sealed partial class InstanceController : IDisposable
{
    private static readonly TimeSpan ScanPause = TimeSpan.FromMilliseconds(1);
    private const int LongestPauseMs = 16;
    private static readonly TimeSpan ReadyPoll = TimeSpan.FromMilliseconds(3);
    private static readonly TimeSpan RecentProof = TimeSpan.FromMilliseconds(10);
    private const int LogRead = 16 * 1024;
    private static readonly TimeSpan CollectorLimit = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan DeadlockInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan OrphanLimit = TimeSpan.FromSeconds(2);

    private readonly ShutdownDeadlock deadlock = new();
    private readonly Lock gate = new();
    private readonly Lock fenceGate = new();
    private readonly DataHome home;
    private readonly InstanceFence fence;
    private readonly ILogger log;
    private readonly ILauncher launcher;
    private readonly Func<string, InstanceProcesses>? scan;
    private Postmaster? current;
    // The thread that waits for the exit can learn of it later than a fence does.
    private volatile Postmaster? fenced;
    private long lastKillMs = long.MinValue;
    private volatile VerifiedStopped? lastProof;
    private Task trimming = Task.CompletedTask;
    private DetachedLog? detachedLog;
    private long launches;

    /// <summary>Makes a controller; touches nothing.</summary>
    /// <param name="dataDir">The data directory.</param>
    /// <param name="serverBinary">Path of <c>postgres</c>.</param>
    /// <param name="logFile">Where the output of the postmaster goes; a file, never a pipe: PostgreSQL survives the agent.</param>
    /// <param name="logger">Log.</param>
    public InstanceController(string dataDir, string serverBinary, string logFile, ILogger<InstanceController> logger)
        : this(dataDir, serverBinary, logFile, logger, new DirectLauncher(dataDir))
    {
    }

    internal InstanceController(
        string dataDir, string serverBinary, string logFile, ILogger logger, ILauncher launcher, Func<string, InstanceProcesses>? scan = null,
        ProcessTable? table = null)
    {
        this.scan = scan;
        home = new(dataDir);
        // What a fence needs is held from here on: when it is needed there may be no memory and no descriptor left.
        fence = new(home, table ?? new());
        DataDir = dataDir;
        ServerBinary = serverBinary;
        LogFile = logFile;
        log = logger;
        this.launcher = launcher;
    }

    /// <summary>The data directory.</summary>
    public string DataDir { get; }
    /// <summary>Path of <c>postgres</c>.</summary>
    public string ServerBinary { get; }
    /// <summary>File with the output of the postmaster.</summary>
    public string LogFile { get; }
    /// <summary>The postmaster launched or adopted last, while it lives.</summary>
    public Postmaster? Current => current is { HasExited: false } running && running != fenced ? running : null;
    /// <summary>Number of launches so far; makes older proofs of a stop void.</summary>
    internal long Launches => Volatile.Read(ref launches);

    /// <summary>All processes of the instance, orphans included.</summary>
    public InstanceProcesses Scan()
    {
        using ProcessTable table = new();
        return Scan(table);
    }

    private InstanceProcesses Scan(ProcessTable table) => scan?.Invoke(DataDir) ?? InstanceProcesses.Scan(table, home, launcher.OrphansGoTo);

    /// <summary>
    /// Takes over a postmaster that runs already: the process of postmaster.pid, if it works in the data directory and runs the
    /// server's executable. Null when there is none.
    /// </summary>
    public Postmaster? Adopt()
    {
        lock (gate)
        {
            if (Current is { } running) return running;
            if (PostmasterPidFile.Read(DataDir) is not { IsStandalone: false } file) return null;
            // The pidfd is opened first: what is checked afterwards is the very process we then hold.
            if (ProcessWatch.TryOpen(file.Pid) is not { } watch) return null;
            InstanceProcess? process = Scan().All.FirstOrDefault(p => p.Pid == file.Pid);
            if (process is not { IsServer: true })
            {
                watch.Dispose();
                return null;
            }
            current = new(watch, null, 0, new(DataDir, isLaunch: false));
            LogAdopted(file.Pid, DataDir);
            return current;
        }
    }

    /// <summary>
    /// Starts PostgreSQL. Refuses while any process of the instance lives. The signal files are set here, so that the mode cannot
    /// differ from what PostgreSQL finds: no start as standby is ever writable.
    /// </summary>
    public LaunchResult Launch(LaunchRequest request) =>
        CarryOut(new LaunchOrder(request, ServerBinary, LogFile, [.. ChildProcess.MergedEnvironment(PostmasterPidFile.Disregarded(DataDir))]));

    internal LaunchResult CarryOut(LaunchOrder order)
    {
        lock (gate)
        {
            if (TryVerify(out InstanceProcesses before) is null) return new LaunchResult.Refused(
                $"PostgreSQL processes are still running in {DataDir}: {before}");
            // Odd while a launch is under way: no proof can be made then, and older ones are void.
            Interlocked.Increment(ref launches);
            try
            {
                // Nothing of the instance runs: what the log file holds now is all of earlier postmasters.
                long logStart = DurableFile.LengthOf(order.LogFile);
                CollectedLog collected = new(DataDir, isLaunch: true);
                (ProcessWatch? watch, string? error) = launcher.Launch(order);
                if (watch is null) return new LaunchResult.Refused(error!);
                current = new(watch, order.Request, logStart, collected);
                home.Look();
                LogLaunched(watch.Pid, NameText.Words(order.Request.Mode), order.Request.Epoch, DataDir);
                return new LaunchResult.Launched(current);
            }
            finally
            {
                Interlocked.Increment(ref launches);
            }
        }
    }

    /// <summary>Waits until the postmaster is ready, has exited, or the time is over.</summary>
    public async Task<StartProgress> WaitReadyAsync(Postmaster postmaster, TimeSpan timeout, CancellationToken cancellation = default)
    {
        long begin = Stopwatch.GetTimestamp();
        using ShutdownWatch shutdown = new(DataDir);
        while (true)
        {
            if (postmaster.Exited.IsCompleted)
            {
                bool hasTidiedUp = !File.Exists(Path.Combine(DataDir, PostmasterPidFile.FileName));
                return new StartProgress.Exited(await postmaster.Exited, await LastWordsAsync(postmaster))
                { HasTidiedUp = hasTidiedUp, WasAskedToStop = shutdown.WasRequested() };
            }
            if (PostmasterPidFile.Read(DataDir) is { } file && file.Pid == postmaster.Pid)
            {
                if (file.State is PostmasterState.Ready or PostmasterState.Standby) return new StartProgress.Ready();
                shutdown.Attach();
            }
            else if (DirectoryIdentity.OtherThan(DataDir, postmaster.Pid) is { } other)
            {
                return new StartProgress.Elsewhere(other);
            }
            if (Stopwatch.GetElapsedTime(begin) >= timeout) return new StartProgress.StillStarting();
            await Task.WhenAny(postmaster.Exited, Task.Delay(ReadyPoll, cancellation));
            cancellation.ThrowIfCancellationRequested();
        }
    }

    /// <summary>The end of its output, and why it ended if it told that to its logging collector, which writes on for a moment.</summary>
    private async Task<string> LastWordsAsync(Postmaster postmaster)
    {
        for (long begin = Stopwatch.GetTimestamp(); ; await Task.Delay(ReadyPoll))
        {
            bool isAll = Scan().IsEmpty || Stopwatch.GetElapsedTime(begin) >= CollectorLimit;
            string? fatal = postmaster.Collected.LastFatal();
            if (fatal is null && !isAll) continue;
            string output = DurableFile.Tail(LogFile, 4096, postmaster.LogStart);
            return PublicText.OfServerLog(fatal is null ? output : $"{output.TrimEnd('\n')}\n{fatal}\n");
        }
    }

    /// <summary>The end of what the running postmaster says in its log, wherever that is; empty when none runs.</summary>
    public string ReadLog() =>
        Current is not { } running ? ""
        : running.Collected.Tail() is { Length: > 0 } collected ? collected : DurableFile.Tail(LogFile, LogRead, running.LogStart);

    /// <summary>
    /// Keeps <see cref="LogFile"/> from filling its disk, see <see cref="OutputFile"/>; asked now and then by one thread, which waits for nothing.
    /// </summary>
    public void TrimLog()
    {
        if (!trimming.IsCompleted) return;
        trimming = Task.Run(() =>
        {
            if (Current is { } running) (detachedLog ??= new(LogFile)).Follow(running.Pid);
            OutputFile.Trim(LogFile, keepsWeek: true);
        });
    }

    /// <summary>
    /// Orders a promotion: fsyncs the mark, then tells the postmaster. The mark is on disk before anything can become writable.
    /// </summary>
    public SignalResult Promote(PromotionMarkFile mark)
    {
        lock (gate)
        {
            if (Current is not { } running) return new SignalResult.Refused($"PostgreSQL in {DataDir} is not running");
            LogPromote(running.Pid, mark.Epoch);
            return launcher.Promote(running, mark);
        }
    }

    /// <summary>Asks for a fast shutdown without waiting for it. Repeated calls end a <see cref="ShutdownDeadlock"/>.</summary>
    public void RequestFastShutdown()
    {
        if (Current is not { } running) return;
        Send(running, Libc.SigInt);
        EndDeadlock(running);
    }

    /// <summary>The server has crashed and will write no shutdown checkpoint, so an immediate shutdown loses nothing.</summary>
    private void EndDeadlock(Postmaster running)
    {
        if (!deadlock.IsConfirmed(running.Pid)) return;
        LogDeadlock(running.Pid);
        Send(running, Libc.SigQuit);
    }

    /// <summary>
    /// SIGHUP: read the configuration files again. The signal would kill a postmaster that has no handler yet. That one
    /// needs no signal, because it reads the files after it has installed its handlers (postmaster.c).
    /// </summary>
    public SignalResult Reload() =>
        Current is not { } running ? new SignalResult.Refused($"PostgreSQL in {DataDir} is not running")
        : SignalHandlers.Lacks(running.Pid, Libc.SigHup) ? new SignalResult.Sent()
        : Send(running, Libc.SigHup);

    /// <summary>SIGHUP to every server process but the postmaster: one that shuts down passes none on to its WAL senders.</summary>
    public void ReloadWhileStopping() => SignalServers(Libc.SigHup, process => process.Pid != Current?.Pid);

    /// <summary>Makes one process of the server reload its configuration, and returns whether that process exists.</summary>
    internal bool ReloadProcess(int pid) => SignalServers(Libc.SigHup, process => process.Pid == pid) > 0;

    /// <summary>Has the <see cref="Summarizer"/> look for WAL at once; whether there is one.</summary>
    public bool WakeSummarizer() => SignalServers(Libc.SigHup, static process => Summarizer.Is(process.Pid)) > 0;

    /// <summary>
    /// Ends processes of the server as pg_terminate_backend does, which nobody can call any more when the server shuts down, and which refuses a WAL receiver.
    /// Returns how many were left.
    /// </summary>
    /// <param name="processes">Their ids.</param>
    public int EndProcesses(IReadOnlyCollection<int> processes) =>
        processes.Count == 0 ? 0 : SignalServers(Libc.SigTerm, process => process.Pid != Current?.Pid && processes.Contains(process.Pid));

    private int SignalServers(int signal, Func<InstanceProcess, bool> isMeant)
    {
        List<ProcessWatch> watches = [.. Scan().All.Where(process => process.IsServer && isMeant(process))
            .Select(static process => ProcessWatch.TryOpen(process.Pid)).OfType<ProcessWatch>()];
        // Who is found once more is the very process that is held.
        HashSet<int> still = [.. Scan().All.Where(static process => process.IsServer).Select(static process => process.Pid)];
        int signalled = 0;
        foreach (ProcessWatch watch in watches)
        {
            if (still.Contains(watch.Pid) && watch.Signal(signal) == 0) signalled++;
            watch.Dispose();
        }
        return signalled;
    }

    /// <summary>
    /// Stops and verifies, and kills the processes that outlive the postmaster. On timeout nothing more is done: the
    /// caller decides between patience, <see cref="StopMode.Immediate"/> and a fence.
    /// </summary>
    public async Task<StopResult> StopAsync(StopMode mode, TimeSpan timeout, CancellationToken cancellation = default)
    {
        long begin = Stopwatch.GetTimestamp();
        Postmaster? running = Current ?? Adopt();
        if (running is not null)
        {
            LogStop(running.Pid, NameText.Words(mode));
            if (Send(running, mode == StopMode.Fast ? Libc.SigInt : Libc.SigQuit) is SignalResult.Refused refused && !running.HasExited)
                return new StopResult.Refused(refused.Reason);
            Task ended = Task.WhenAny(running.Exited, Task.Delay(timeout, cancellation));
            while (await Task.WhenAny(ended, Task.Delay(DeadlockInterval, CancellationToken.None)) != ended)
                EndDeadlock(running);
            cancellation.ThrowIfCancellationRequested();
            if (!running.HasExited) return new StopResult.TimedOut(Scan());
        }
        TimeSpan gone = Stopwatch.GetElapsedTime(begin);
        bool mayKill = running is not null;
        InstanceProcesses left;
        do
        {
            if (TryVerify(out left) is { } proof)
            {
                LogStopped(DataDir, Stopwatch.GetElapsedTime(begin).TotalMilliseconds);
                return new StopResult.Stopped(proof, gone, Stopwatch.GetElapsedTime(begin));
            }
            // A shutdown signals restore_command, but does not wait for it. The command can miss that signal, or hang.
            // The logging collector alone is left to an archive_command that continues, and still writes to its pipe.
            if (mayKill && left.All is not ([] or [{ IsServer: true }]) && Stopwatch.GetElapsedTime(begin) - gone >= OrphanLimit)
            {
                mayKill = false;
                LogOrphans(left.ToString());
                await FenceAsync(OrphanLimit);
            }
            await Task.Delay(ScanPause, cancellation);
        }
        while (timeout == Timeout.InfiniteTimeSpan || Stopwatch.GetElapsedTime(begin) < timeout);
        return new StopResult.TimedOut(left);
    }

    /// <summary>The proof that nothing of the instance runs; null when something does.</summary>
    public VerifiedStopped? VerifyStopped() => TryVerify(out _);

    /// <summary>The same; with what was found by the last scan.</summary>
    public VerifiedStopped? VerifyStopped(out InstanceProcesses left) => TryVerify(out left);

    /// <summary>
    /// The proof of the last 10 ms, unless a later verification has failed. The steps of a switchover follow each other so closely that further scans would
    /// only lengthen the outage. Not for work that changes the data directory.
    /// </summary>
    public VerifiedStopped? RecentlyStopped =>
        Current is null && lastProof is { IsCurrent: true } proof && proof.Age < RecentProof ? proof : null;

    private VerifiedStopped? TryVerify(out InstanceProcesses left)
    {
        using ProcessTable table = new();
        return TryVerify(table, out left);
    }

    /// <summary>
    /// Kills everything: SIGSTOP the postmaster, so that it starts no more children; SIGKILL them, every other process of the instance, and the postmaster
    /// when its children are known; again until two scans are empty. Synchronous and free of disk writes: it must work when all else hangs.
    /// </summary>
    /// <param name="limit">When to stop trying; processes in uninterruptible sleep do not die.</param>
    public FenceReport Fence(TimeSpan limit)
    {
        long begin = Stopwatch.GetTimestamp();
        lock (fenceGate)
        {
            fence.Begin();
            for (int pauseMs = 1; ; pauseMs = Math.Min(pauseMs * 2, LongestPauseMs))
            {
                // Not through Adopt, which waits for a launch under way; a postmaster that nobody adopted is found by where it works.
                Postmaster? target = Current;
                if (fence.Strike(target, launcher.OrphansGoTo) && TryVerify(fence.Table, out InstanceProcesses none) is { } proof)
                {
                    fenced = target ?? fenced;
                    if (fence.Killed > 0) lastKillMs = BootClock.NowMs;
                    TimeSpan elapsed = Stopwatch.GetElapsedTime(begin);
                    LogFenced(DataDir, fence.Killed, elapsed.TotalMilliseconds);
                    return new(proof, fence.Killed, Signalled(), elapsed, none);
                }
                if (Stopwatch.GetElapsedTime(begin) >= limit) break;
                Thread.Sleep(pauseMs);
            }
            InstanceProcesses left = Scan(fence.Table);
            LogNotFenced(DataDir, left.ToString(), Stopwatch.GetElapsedTime(begin).TotalMilliseconds);
            return new(null, fence.Killed, Signalled(), Stopwatch.GetElapsedTime(begin), left);
        }

        TimeSpan Signalled() => fence.Killed == 0 ? TimeSpan.Zero : Stopwatch.GetElapsedTime(begin, fence.Signalled);
    }

    /// <summary>
    /// Kills a server that runs as this user under another group. The kernel hides its working directory, so
    /// postmaster.pid must prove that it is this instance: by the directory, and by a start time that is not stale.
    /// </summary>
    public void KillHiddenPostmaster()
    {
        const int MsPerTick = 10, RoundingMs = 2_000;
        if (PostmasterPidFile.Read(DataDir) is not { StartedAt: { } written } file || Scan().ForeignPostmaster != file.Pid
            || DirectoryIdentity.Of(file.DataDir) != DirectoryIdentity.Of(DataDir)) return;
        using ProcessWatch? watch = ProcessWatch.TryOpen(file.Pid);
        if (watch is null) return;
        long ageMs = BootClock.NowMs - ((long)watch.StartTicks * MsPerTick);
        if (written < DateTimeOffset.UtcNow.AddMilliseconds(-ageMs - RoundingMs)) return;
        var hidden = new Postmaster(watch, null, 0, new(DataDir, isLaunch: false));
        lock (fenceGate) fence.Strike(hidden, 0);
    }

    /// <summary>
    /// Goes through all of a fence once with nothing to kill, in a directory of nobody: the first one must not be the one that loads code and pages.
    /// </summary>
    internal void Rehearse(string nobody)
    {
        using var fence = new InstanceFence(new(nobody), new());
        fence.Begin();
        fence.Strike(null, 0);
        InstanceProcesses.Scan(fence.Table, new(nobody), 0);
        using PidSet children = new(256);
        fence.Table.Family(Environment.ProcessId, children);
        // What is called for the first time is looked up in its library, whose disk may hang by then.
        _ = Libc.Kill(Environment.ProcessId, 0);
        _ = home.Writers.IsOn(Environment.ProcessId);
        _ = ProcessKinds.Of(fence.Table, Environment.ProcessId);
    }

    /// <summary>Whether a fence has killed a process since this time of <see cref="BootClock"/>. Waits for a running fence.</summary>
    public bool WasFencedSince(long sinceMs)
    {
        lock (fenceGate) return lastKillMs >= sinceMs;
    }

    /// <summary><see cref="Fence"/> on a thread of its own, so that a starved thread pool does not delay it.</summary>
    public Task<FenceReport> FenceAsync(TimeSpan limit) =>
        Task.Factory.StartNew(() => Fence(limit), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Forgets the postmaster; it keeps running.</summary>
    public void Dispose() => current?.Watch.Dispose();

    private VerifiedStopped? TryVerify(ProcessTable table, out InstanceProcesses left)
    {
        long launches = Launches;
        left = Scan(table);
        // A process can be born behind the cursor of one pass over /proc by a parent that dies before the cursor reaches it: hence two.
        if (left.IsEmpty) left = Scan(table);
        if (!left.IsEmpty || launches % 2 != 0 || launches != Launches) return lastProof = null;
        home.Forget();
        return lastProof = new(this, launches, DataDir);
    }

    internal static SignalResult Send(Postmaster postmaster, int signal) => postmaster.Watch.Signal(signal) switch
    {
        0 => new SignalResult.Sent(),
        int error => new SignalResult.Refused($"cannot signal postmaster {postmaster.Pid}: {Libc.Describe(error)}"),
    };

    [LoggerMessage(Level = LogLevel.Information, Message = "Took over the running postmaster {Pid} in {DataDir}")]
    private partial void LogAdopted(int pid, string dataDir);
    [LoggerMessage(Level = LogLevel.Information, Message = "Started postmaster {Pid} in {Mode} mode (epoch {Epoch}) in {DataDir}")]
    private partial void LogLaunched(int pid, string mode, Epoch epoch, string dataDir);
    [LoggerMessage(Level = LogLevel.Information, Message = "Requested the promotion of postmaster {Pid} (epoch {Epoch})")]
    private partial void LogPromote(int pid, Epoch epoch);
    [LoggerMessage(Level = LogLevel.Information, Message = "Stopping postmaster {Pid} ({Mode} shutdown)")]
    private partial void LogStop(int pid, string mode);
    [LoggerMessage(Level = LogLevel.Warning,
        Message = "Postmaster {Pid} cannot finish a fast shutdown after a crash; requesting an immediate shutdown")]
    private partial void LogDeadlock(int pid);
    [LoggerMessage(Level = LogLevel.Warning, Message = "The postmaster has exited; killing its remaining processes: {Left}")]
    private partial void LogOrphans(string left);
    [LoggerMessage(Level = LogLevel.Information, Message = "PostgreSQL in {DataDir} stopped after {ElapsedMs:F1} ms")]
    private partial void LogStopped(string dataDir, double elapsedMs);
    [LoggerMessage(Level = LogLevel.Warning, Message = "Fenced PostgreSQL in {DataDir}: killed all {Killed} processes in "
        + "{ElapsedMs:F1} ms")]
    private partial void LogFenced(string dataDir, int killed, double elapsedMs);
    [LoggerMessage(Level = LogLevel.Critical, Message = "Could not fence PostgreSQL in {DataDir}. These processes are "
        + "still running after {ElapsedMs:F0} ms: {Left}. Check for a hung disk, and power off this host if they cannot be killed")]
    private partial void LogNotFenced(string dataDir, string left, double elapsedMs);
}
