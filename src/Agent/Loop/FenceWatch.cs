using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;

namespace Patroni.Raft.Agent.Loop;

/// <summary>
/// Fences at the deadline on a thread of its own, whatever the HA loop, the thread pool or the log are doing. Armed by declared intent:
/// from before a writable start or promotion until an empty scan. A fence that was decided is seen in <see cref="IsFencing"/> before anybody can take
/// its reason away: whoever disarms, and then sees none, may start something that no decision from before can strike.
/// </summary>
public sealed class FenceWatch : IDisposable
{
    private const int AgainMs = 100, RetryMs = 50;
    private static readonly TimeSpan EndLimit = TimeSpan.FromSeconds(5);
    private readonly Func<string, bool> fence;
    private readonly Action? ended;
    private readonly Lock gate = new();
    private readonly AutoResetEvent changed = new(false);
    private readonly Thread thread;
    private HeldLease? lease;
    private bool armed;
    private bool fencing;
    private string begun = "";
    private bool disposed;

    /// <summary>Starts the thread.</summary>
    /// <param name="fence">Kills every process of the instance; gets the reason, and says whether nothing is left. Called on the watch's thread, again and
    /// again until it says so; what it throws is caught.</param>
    /// <param name="ended">Called when a fence has ended: what was held back by <see cref="IsFencing"/> may go on.</param>
    public FenceWatch(Func<string, bool> fence, Action? ended = null)
    {
        this.fence = fence;
        this.ended = ended;
        thread = new(Run) { IsBackground = true, Name = "fence", Priority = ThreadPriority.Highest };
        thread.Start();
    }

    /// <summary>Whether something of the instance may be writable.</summary>
    public bool IsArmed
    {
        get
        {
            lock (gate) return armed;
        }
    }

    /// <summary>Whether a fence was decided and has not ended. Nothing may be started meanwhile.</summary>
    public bool IsFencing
    {
        get
        {
            lock (gate) return fencing;
        }
    }

    /// <summary>Says that the instance may become writable from now on.</summary>
    public void Arm() => Change(() => armed = true);

    /// <summary>Says that nothing of the instance is left, or that it is a standby.</summary>
    public void Disarm() => Change(() => armed = false);

    /// <summary>Sets the lease proof in force; null for none.</summary>
    public void SetLease(HeldLease? held) => Change(() => lease = held);

    /// <summary>Ends the thread.</summary>
    public void Dispose()
    {
        Change(() => disposed = true);
        // A fence may still be at work on what does not die: its thread is left behind, with what it waits for.
        if (thread.Join(EndLimit)) changed.Dispose();
    }

    private void Change(Action change)
    {
        lock (gate) change();
        changed.Set();
    }

    private void Run()
    {
        while (true)
        {
            int waitMs;
            string? reason = null;
            lock (gate)
            {
                if (disposed) return;
                waitMs = Timeout.Infinite;
                // Without a proof the HA loop decides (it knows whether the state is current); with one, time decides.
                if (armed && lease is { Unbounded: false } held)
                {
                    long left = held.FenceStartMs - BootClock.NowMs;
                    if (left <= 0) reason = $"the lease of epoch {held.Epoch} expired";
                    else waitMs = (int)Math.Min(left, 60_000);
                }
                // One that has begun is carried to its end whatever is renewed meanwhile: it may have stopped what would else stand still for ever.
                if (reason is null && fencing) reason = begun;
                begun = reason ?? "";
                fencing = reason is not null;
            }
            if (reason is not null) waitMs = Fence(reason);
            changed.WaitOne(waitMs);
        }
    }

    /// <summary>Fences; how long to wait before it is looked whether that was enough.</summary>
    private int Fence(string reason)
    {
        try
        {
            if (!fence(reason)) return RetryMs;
            lock (gate) fencing = false;
            ended?.Invoke();
            return AgainMs;
        }
        catch (Exception)
        {
            // Whatever it was: while something may be writable without a lease, this thread is what ends it.
            return RetryMs;
        }
    }
}
