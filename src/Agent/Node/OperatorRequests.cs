using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Agent.Node;

/// <summary>Shares the <see cref="RequestTracker"/> between the REST API and the HA loop, and delivers its answers to the waiting clients.</summary>
internal sealed class OperatorRequests
{
    private readonly Lock gate = new();
    private volatile RequestTracker tracker = RequestTracker.None;
    private TaskCompletionSource<OperationResult>? restart, clone;
    private long shutdownAtMs;

    public RequestTracker Tracker => tracker;

    /// <summary>When the agent was first told to end, CLOCK_BOOTTIME milliseconds; null when it was not.</summary>
    public long? ShutdownAtMs => Interlocked.Read(ref shutdownAtMs) is > 0 and var toldMs ? toldMs : null;

    public void AskShutdown(long nowMs) => Interlocked.CompareExchange(ref shutdownAtMs, Math.Max(1, nowMs), 0);

    /// <summary>The future answer, or null if another restart is in progress.</summary>
    public Task<OperationResult>? AskRestart(TimeSpan? timeout, RestoredData? restored)
    {
        lock (gate)
        {
            if (tracker.AskRestart((long?)timeout?.TotalMilliseconds, restored) is not { } asked) return null;
            (tracker, restart) = (asked, new(TaskCreationOptions.RunContinuationsAsynchronously));
            return restart.Task;
        }
    }

    /// <summary>The client of this restart no longer waits.</summary>
    public void Forget(Task<OperationResult> answer) => Change(known => restart?.Task == answer ? known.ForgetRestart() : known);

    /// <summary>The future answer. Clients that ask before the answer is due share it.</summary>
    public Task<OperationResult> AskClone(bool fromLeader)
    {
        lock (gate)
        {
            tracker = tracker.AskClone(fromLeader);
            if (clone is not { Task.IsCompleted: false }) clone = new(TaskCreationOptions.RunContinuationsAsynchronously);
            return clone.Task;
        }
    }

    public void Change(Func<RequestTracker, RequestTracker> change)
    {
        lock (gate)
        {
            tracker = change(tracker);
            if (tracker.RestartAnswer is { } restarted) restart?.TrySetResult(new(restarted.Succeeded, restarted.Message));
            if (tracker.CloneAnswer is { } cloned) clone?.TrySetResult(new(cloned.Succeeded, cloned.Message));
        }
    }
}
