using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>The answer to an operator's request.</summary>
public sealed record RequestAnswer(bool Succeeded, string Message);

/// <summary>
/// The restart and the re-clone that operators requested from this agent directly. Unlike the tasks of <see cref="TaskTracker"/>,
/// these requests are not in the Raft log, and end with the agent.
/// </summary>
public sealed record RequestTracker
{
    /// <summary>Patroni's answer to a restart that has done all that it was meant to do.</summary>
    public const string Restarted = "restarted successfully";

    /// <summary>A member whose re-clone failed works as before, so the problem does not last until the next request.</summary>
    private const long ProblemMs = 600_000;

    private static readonly RequestAnswer CloneStarted = new(true, "reinitialize started");

    /// <summary>No request.</summary>
    public static RequestTracker None { get; } = new();

    /// <summary>The answer to the latest restart; null until there is one.</summary>
    public RequestAnswer? RestartAnswer { get; private init; }

    /// <summary>The answer to the latest re-clone. It is due when the node refuses, or when the old data is gone or being overwritten.</summary>
    public RequestAnswer? CloneAnswer { get; private init; }

    /// <summary>Whether a requested restart has begun and has no answer yet.</summary>
    public bool IsRestarting => Restart is { HasBegun: true };

    /// <summary>The input of the next decision. A re-clone goes before a restart.</summary>
    public RequestObservation Observation => new()
    {
        Kind = Reclone is { HasBegun: false } ? NodeRequest.Reinitialize : Waiting is null ? NodeRequest.None : NodeRequest.Restart,
        TimeoutMs = Waiting?.TimeoutMs,
        Restored = Waiting?.Restored,
        CloneFromLeader = Reclone is { FromLeader: true },
        IsCloneAsked = Reclone is not null,
    };

    private RestartRequest? Restart { get; init; }

    private CloneRequest? Reclone { get; init; }

    private (string Reason, long AtMs)? GivenUp { get; init; }

    private RestartRequest? Waiting => Restart is { HasBegun: false } ? Restart : null;

    /// <summary>Why a re-clone was given up recently, or an empty string.</summary>
    public string CloneProblem(long nowMs) => GivenUp is { } failure && nowMs - failure.AtMs < ProblemMs
        ? $"reinitialize failed, and the old data was kept: {failure.Reason}; fix the cause and run reinit again"
        : "";

    /// <summary>Adds a restart. Returns null while another restart has no answer.</summary>
    public RequestTracker? AskRestart(long? timeoutMs, RestoredData? restored) =>
        Restart is null ? this with { Restart = new(timeoutMs, restored), RestartAnswer = null } : null;

    /// <summary>The client no longer waits. A restart that has not begun is dropped.</summary>
    public RequestTracker ForgetRestart() => this with { Restart = null };

    /// <summary>Adds a re-clone, in place of an earlier one.</summary>
    public RequestTracker AskClone(bool fromLeader) => this with { Reclone = new(fromLeader), CloneAnswer = null, GivenUp = null };

    /// <summary>Answers a re-clone whose client cannot wait any longer. A request that waits behind a problem must not remove the data hours later.</summary>
    /// <param name="problem">The lasting problem of the idle node, or null.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public RequestTracker AnswerCloneNow(string? problem, long nowMs) => Reclone is { HasBegun: false } && problem is not null
        ? Refuse($"reinitialize was not started: {problem}", nowMs)
        : AnswerClone(CloneStarted);

    /// <summary>Carries out a <see cref="RefuseRequest"/>.</summary>
    public RequestTracker Refuse(string reason, long nowMs)
    {
        if (Reclone is not { HasBegun: false }) return Waiting is null ? this : AnswerRestart(false, reason);
        // The answer may have been given before, while PostgreSQL was still stopping.
        return (CloneAnswer is null ? AnswerClone(new(false, reason)) : this with { GivenUp = (reason, nowMs) }) with { Reclone = null };
    }

    /// <summary>An action begins.</summary>
    public RequestTracker Before(NodeAction action)
    {
        if (action is RestartAction restart && Restart is not null)
            return this with { Restart = Restart with { HasBegun = true, AsPrimary = restart.AsPrimaryUnder is not null } };
        if (Reclone is null || !action.Fulfils(NodeRequest.Reinitialize)) return this;
        return (action is CloneAction ? AnswerClone(CloneStarted) : this) with { Reclone = Reclone with { HasBegun = true } };
    }

    /// <summary>An action has ended.</summary>
    /// <param name="kind">The action.</param>
    /// <param name="failure">Why the action failed, or null.</param>
    /// <param name="rejectedSettings">The settings that PostgreSQL rejected when it started, or null.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public RequestTracker After(ActionKind kind, string? failure, string? rejectedSettings, long nowMs)
    {
        if (kind == ActionKind.Restart && Restart is { HasBegun: true })
            return this with { Restart = Restart with { HasEnded = true, Failure = failure, RejectedSettings = rejectedSettings } };
        if (Reclone is not { HasBegun: true } clone) return this;
        return (kind, failure) switch
        {
            (ActionKind.RemoveData, _) =>
                AnswerClone(failure is null ? CloneStarted : new(false, $"reinitialize failed: {failure}")) with { Reclone = clone with { Failure = failure } },
            (ActionKind.Clone, _) => this with { Reclone = failure is null ? null : clone with { Failure = failure } },
            // The old data runs as a replica again.
            (ActionKind.StartStandby, null) => this with { Reclone = null, GivenUp = clone.Failure is { } reason ? (reason, nowMs) : null },
            _ => this,
        };
    }

    /// <summary>Answers a restart that has ended while PostgreSQL is still starting.</summary>
    public RequestTracker SettleStarting() => Restart is { HasEnded: true, Failure: null } ? AnswerRestart(false, "postgres is still starting") : this;

    /// <summary>Answers a restart that has ended, from an observation that began after the end.</summary>
    /// <param name="state">The reported state of PostgreSQL.</param>
    /// <param name="leads">Whether the Raft log names this member as the leader.</param>
    /// <param name="isPrimary">Whether the member passes <c>/primary</c>.</param>
    /// <param name="answers">Whether PostgreSQL answers the agent.</param>
    /// <param name="refusal">Why PostgreSQL refuses the agent, or an empty string.</param>
    /// <param name="unapplied">Why a standby has kept old values of settings, or null.</param>
    public RequestTracker Settle(PostgresState state, bool leads, bool isPrimary, bool answers, string refusal, string? unapplied = null) => Restart switch
    {
        not { HasEnded: true } => this,
        { Failure: { } failure } => AnswerRestart(false, $"restart failed: {failure}"),
        _ when state != PostgresState.Running => AnswerRestart(false, "restart failed: PostgreSQL is not running; see the PostgreSQL log"),
        // Most restarts are meant to apply the very settings that PostgreSQL rejected.
        var ended when (ended.AsPrimary ? isPrimary : answers) =>
            AnswerRestart(ended.RejectedSettings is null, ended.RejectedSettings
                ?? (unapplied is null || ended.AsPrimary ? Restarted : $"restarted, but {unapplied}")),
        { AsPrimary: true } when !leads => AnswerRestart(false, "restart failed: this node lost the leader role during the restart"),
        _ => refusal.Length > 0 ? AnswerRestart(false, $"PostgreSQL was restarted: {refusal}") : this,
    };

    private RequestTracker AnswerRestart(bool succeeded, string message) => this with { Restart = null, RestartAnswer = new(succeeded, message) };

    private RequestTracker AnswerClone(RequestAnswer answer) => this with { CloneAnswer = CloneAnswer ?? answer };

    private sealed record RestartRequest(long? TimeoutMs, RestoredData? Restored, bool HasBegun = false, bool AsPrimary = false, bool HasEnded = false,
        string? Failure = null, string? RejectedSettings = null);

    private sealed record CloneRequest(bool FromLeader, bool HasBegun = false, string? Failure = null);
}
