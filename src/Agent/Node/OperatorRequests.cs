using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Node;

/// <summary>
/// What operators asked of this node through the API and has not been answered. The HA loop reads it, begins it and settles it; an answer is given
/// only after the snapshot that shows the result is published, so that the next request sees what the answer said.
/// </summary>
internal sealed class OperatorRequests
{
    /// <summary>A member whose re-clone failed works as before, so the problem does not last until the next request.</summary>
    private const long CloneProblemMs = 600_000;
    private PendingRestart? restart;
    private volatile TaskCompletionSource<OperationResult>? cloneAnswer;
    private volatile string cloneFailure = "";
    private long cloneGivenUpMs;
    private volatile bool cloneWanted;
    private volatile bool cloning;
    private volatile bool cloneFromLeader;
    private long shutdownAtMs;

    /// <summary>The answer to a request for a clone that was accepted.</summary>
    public static OperationResult CloneStarted { get; } = new(true, "reinitialize started");

    /// <summary>When the agent was first told to end, CLOCK_BOOTTIME milliseconds; null when it was not.</summary>
    public long? ShutdownAtMs => Interlocked.Read(ref shutdownAtMs) is > 0 and var toldMs ? toldMs : null;

    /// <summary>What the core should decide on; nothing once it began.</summary>
    public NodeRequest Current =>
        cloneWanted ? NodeRequest.Reinitialize : Volatile.Read(ref restart) is { Begun: false } ? NodeRequest.Restart : NodeRequest.None;

    /// <summary>How long the waiting restart may take to start PostgreSQL, in milliseconds; null for the configured time.</summary>
    public long? TimeoutMs => Volatile.Read(ref restart) is { Begun: false } pending ? pending.TimeoutMs : null;

    /// <summary>The restored data with which the waiting restart is to come back; null for the data that are there.</summary>
    public RestoredData? Restored => Volatile.Read(ref restart) is { Begun: false } pending ? pending.Restored : null;

    /// <summary>Whether a clone that an operator asked for is not done.</summary>
    public bool IsCloning => cloning;

    /// <summary>Whether that clone takes the leader's data.</summary>
    public bool CloneFromLeader => cloneFromLeader;

    /// <summary>Why the requested clone was given up; empty when none was given up recently.</summary>
    public string CloneProblem => Interlocked.Read(ref cloneGivenUpMs) is > 0 and var atMs && BootClock.NowMs - atMs < CloneProblemMs
        ? $"reinitialize failed, and the old data was kept: {cloneFailure}; fix the cause and run reinit again"
        : "";

    /// <summary>Notes that the agent is to end.</summary>
    public void AskShutdown(long nowMs) => Interlocked.CompareExchange(ref shutdownAtMs, Math.Max(1, nowMs), 0);

    /// <summary>Notes the request for a restart, or null when one is under way.</summary>
    public PendingRestart? AskRestart(TimeSpan? timeout, RestoredData? restored = null)
    {
        var pending = new PendingRestart((long?)timeout?.TotalMilliseconds) { Restored = restored };
        return Interlocked.CompareExchange(ref restart, pending, null) is null ? pending : null;
    }

    /// <summary>Nobody waits for it any more; not begun, it is not done either.</summary>
    public void Forget(PendingRestart pending) => Interlocked.CompareExchange(ref restart, null, pending);

    /// <summary>Notes the request to clone anew. The task ends when the node refuses, or when the old data is gone or being overwritten.</summary>
    public Task<OperationResult> AskClone(bool fromLeader)
    {
        if (cloneAnswer is not { Task.IsCompleted: false } answer) cloneAnswer = answer = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Interlocked.Exchange(ref cloneGivenUpMs, 0);
        cloneFailure = "";
        cloneFromLeader = fromLeader;
        cloning = true;
        cloneWanted = true;
        return answer.Task;
    }

    /// <summary>An action begins: whatever asked for it is under way.</summary>
    public void Began(NodeAction action)
    {
        if (action is RestartAction begun && Volatile.Read(ref restart) is { } pending)
        {
            pending.AsPrimary = begun.AsPrimaryUnder is not null;
            pending.Begun = true;
        }
        if (action.Fulfils(NodeRequest.Reinitialize)) cloneWanted = false;
        if (action is CloneAction) cloneAnswer?.TrySetResult(CloneStarted);
    }

    /// <summary>An action ended.</summary>
    /// <param name="kind">Which.</param>
    /// <param name="failure">Why it did not do what it was to do; null when it did.</param>
    /// <param name="former">What PostgreSQL did not take of its configuration when it started; null when it took all.</param>
    public void Ended(ActionKind kind, string? failure, string? former = null)
    {
        if (kind == ActionKind.Restart && Volatile.Read(ref restart) is { Begun: true } pending)
        {
            pending.Failure = failure;
            pending.Former = former;
            pending.Ended = true;
        }
        if (cloning && !cloneWanted) EndedForClone(kind, failure);
        // Data that run as a replica again were not replaced: their removal failed, because nobody answered from whom to copy.
        if (kind is ActionKind.Clone or ActionKind.StartStandby && failure is null && !cloneWanted) cloning = cloneFromLeader = false;
    }

    /// <summary>Answers the request for a clone with success, because the node is still working on it. A later refusal is reported as a problem.</summary>
    public void AcceptClone() => cloneAnswer?.TrySetResult(CloneStarted);

    private void GiveUpClone(string reason)
    {
        cloneFailure = reason;
        Interlocked.Exchange(ref cloneGivenUpMs, BootClock.NowMs);
    }

    private void EndedForClone(ActionKind kind, string? failure)
    {
        if (kind is ActionKind.RemoveData or ActionKind.Clone) cloneFailure = failure ?? "";
        if (kind == ActionKind.RemoveData) cloneAnswer?.TrySetResult(failure is null ? CloneStarted : new(false, $"reinitialize failed: {failure}"));
        if (kind == ActionKind.StartStandby && failure is null && cloneFailure.Length > 0) GiveUpClone(cloneFailure);
    }

    /// <summary>The core refuses what waits.</summary>
    public void Refuse(string reason)
    {
        if (cloneWanted)
        {
            cloneWanted = cloning = cloneFromLeader = false;
            // The answer may have been given before, while PostgreSQL was still stopping.
            if (cloneAnswer?.TrySetResult(new(false, reason)) != true) GiveUpClone(reason);
            return;
        }
        if (Volatile.Read(ref restart) is { Begun: false } pending) pending.Answer(new(false, reason));
    }

    /// <summary>
    /// Answers a restart that ended while PostgreSQL still starts: before anything is done about that, so that the answer does not speak of it.
    /// </summary>
    public void SettleStarting()
    {
        if (Volatile.Read(ref restart) is { Ended: true, Failure: null } pending) pending.Answer(new(false, "postgres is still starting"));
    }

    /// <summary>Answers a restart that ended, from a published snapshot whose look at PostgreSQL began after the end.</summary>
    /// <param name="published">The snapshot.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME, milliseconds.</param>
    public void Settle(NodeSnapshot published, long nowMs)
    {
        if (Volatile.Read(ref restart) is not { Ended: true } pending) return;
        if (pending.Failure is { } failure)
        {
            pending.Answer(new(false, $"restart failed: {failure}"));
            return;
        }
        switch (published.Report.State)
        {
            case PostgresState.Running when pending.AsPrimary ? published.IsPrimary(nowMs) : published.Postgres is not null:
                // Most restarts are for the sake of the very values that it did not take.
                pending.Answer(pending.Former is { } former ? new(false, former) : new(true, "restarted successfully"));
                break;
            case PostgresState.Running when pending.AsPrimary && published.State.Leader != published.Self:
                pending.Answer(new(false, "restart failed: this node lost the leader role during the restart"));
                break;
            case PostgresState.Running when published.Refusal.Length > 0:
                pending.Answer(new(false, $"PostgreSQL was restarted: {published.Refusal}"));
                break;
            case PostgresState.Running:
                // The promotion is not recorded yet, or PostgreSQL does not answer yet: the next turn tells.
                break;
            default:
                pending.Answer(new(false, "restart failed: PostgreSQL is not running; see the PostgreSQL log"));
                break;
        }
    }
}

/// <summary>A restart that an operator waits for.</summary>
/// <param name="timeoutMs">How long the start may take, in milliseconds; null for the configured time.</param>
internal sealed class PendingRestart(long? timeoutMs)
{
    private readonly TaskCompletionSource<OperationResult> done = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool begun;
    private volatile bool ended;

    public long? TimeoutMs => timeoutMs;

    public RestoredData? Restored { get; init; }

    public bool Begun { get => begun; set => begun = value; }

    public bool Ended { get => ended; set => ended = value; }

    public bool AsPrimary { get; set; }

    public string? Failure { get; set; }

    public string? Former { get; set; }

    public Task<OperationResult> Done => done.Task;

    public void Answer(OperationResult result) => done.TrySetResult(result);
}
