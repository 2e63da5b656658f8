using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Guard.Server;

/// <summary>Changes what the guard knows, in one step; returns the reason when the change is refused.</summary>
internal delegate string? GuardChange(Func<GuardState, (GuardState State, string? Refusal)> change);

/// <summary>
/// The guard's timer: a thread of its own that waits for the end of the lease, looks once more into the lease file for a renewal, and kills
/// everything. No lock and no disk in its way.
/// </summary>
internal sealed unsafe class GuardFence : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);
    private const int RetryMs = 50;
    private readonly GuardFiles files;
    private readonly LeaseFile leaseFile;
    private readonly InstanceController controller;
    private readonly Func<GuardState> state;
    private readonly GuardChange change;
    private readonly Action<FenceFacts> fenced;
    private readonly int timer = Libc.BootTimer();
    private readonly int wake = Libc.EventFd(0, Libc.OCloexec);
    private readonly Thread thread;
    private volatile bool disposed;
    private Type? complained;

    /// <summary>Starts the thread.</summary>
    internal GuardFence(
        GuardFiles files, InstanceController controller, Func<GuardState> state, GuardChange change, Action<FenceFacts> fenced)
    {
        this.files = files;
        leaseFile = new(files);
        this.controller = controller;
        this.state = state;
        this.change = change;
        this.fenced = fenced;
        thread = new(Run, 512 * 1024) { IsBackground = true, Name = "fence" };
        thread.Start();
    }

    /// <summary>Why its priority could not be raised; null when it was, or is not known yet.</summary>
    internal static string? PriorityProblem { get; private set; }

    /// <summary>The state has changed. The fence's own changes need no call, and one would cut its pauses short.</summary>
    internal void Wake()
    {
        if (Thread.CurrentThread == thread) return;
        ulong one = 1;
        _ = Libc.Write(wake, (byte*)&one, 8);
    }

    public void Dispose()
    {
        disposed = true;
        Wake();
        thread.Join();
        Libc.Close(timer);
        Libc.Close(wake);
    }

    private void Run()
    {
        PriorityProblem = Libc.RaisePriority();
        Rehearse();
        while (!disposed)
        {
            try
            {
                Turn();
            }
            catch (Exception error)
            {
                // Whatever it was (memory, descriptors, a fault of ours): while somebody may write there must be somebody who fences. It is tried again, for
                // ever.
                Complain(error);
                _ = Libc.Poll(null, 0, RetryMs);
            }
        }
    }

    private void Turn()
    {
        long? due = Due();
        if (due <= BootClock.NowMs) due = Fence() ? Due() : BootClock.NowMs + RetryMs;
        // 0 would stop the timer.
        Libc.SetTimer(timer, due is { } at ? Math.Max(at, 1) : 0);
        Libc.PollFd* fds = stackalloc Libc.PollFd[2];
        fds[0] = new() { Fd = timer, Events = Libc.PollIn };
        fds[1] = new() { Fd = wake, Events = Libc.PollIn };
        if (Libc.Poll(fds, 2, -1) <= 0) return;
        ulong count;
        if (fds[0].Revents != 0) _ = Libc.Read(timer, (byte*)&count, 8);
        if (fds[1].Revents != 0) _ = Libc.Read(wake, (byte*)&count, 8);
    }

    /// <summary>Once for each kind: the reason must not fill the log while it lasts.</summary>
    private void Complain(Exception error)
    {
        try
        {
            if (complained == error.GetType()) return;
            complained = error.GetType();
            Console.Error.WriteLine($"Automatic fencing failed, retrying every {RetryMs} ms: {ErrorText.Of(error)}");
        }
        catch (Exception)
        {
            // Nobody can be told; the next attempt matters more.
        }
    }

    /// <summary>When to fence. A lease that seems to be over may have been renewed in the file since.</summary>
    private long? Due()
    {
        GuardState before = state();
        if (before.FenceDueMs is not { } due || due > BootClock.NowMs) return before.FenceDueMs;
        HeldLease? renewed = leaseFile.Read();
        if (before.Prolong(renewed) is { } longer && longer.FenceDueMs != due) change(known => (known.Prolong(renewed, before.Lease), null));
        return state().FenceDueMs;
    }

    /// <summary>Fences if it is still due, and keeps starts out meanwhile; whether nothing is armed any more.</summary>
    private bool Fence()
    {
        if (change(static known => known.BeginFence(BootClock.NowMs)) is not null) return true;
        GuardState known = state();
        long began = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        FenceReport report = controller.Fence(Limit);
        // A proof alone ends a fence that has begun: what it has stopped must not be left so, and what it has not found must not go on.
        if (report.Proof is { IsCurrent: true }) change(now => (now.EndFence(known.Orders), null));
        if (report.Killed > 0) Report(known, report, began);
        return state() is { IsArmed: false, Fencing: false };
    }

    private void Report(GuardState known, FenceReport report, long beganUnixMs)
    {
        string reason = known.Lease is { } held && held.Epoch == known.ArmedUnder ? "the lease expired without renewal" : "this node had no lease";
        FenceFacts facts = new(
            known.ArmedUnder, beganUnixMs, reason, report.Killed, (long)report.Signalled.TotalMilliseconds, (long)report.Elapsed.TotalMilliseconds,
            report.Proof is null ? Math.Max(1, report.Left.All.Length) : 0);
        fenced(facts);
    }

    /// <summary>Goes through all of it once with nothing to kill: the first fence must not be the one that loads code and pages.</summary>
    private void Rehearse()
    {
        try
        {
            string nobody = Path.Combine(files.Directory, "rehearsal");
            Directory.CreateDirectory(nobody);
            controller.Rehearse(nobody);
            leaseFile.Read();
            Directory.Delete(nobody);
            // The first failure needs code too, which cannot be loaded when what failed was for want of descriptors or memory.
            File.OpenHandle(Path.Combine(files.Lock, "none")).Dispose();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Then it is only slower.
        }
    }
}
