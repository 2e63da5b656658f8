using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.StateMachine.Actions;

/// <summary>Decides when a failed action may be tried again.</summary>
internal static class RetryRules
{
    /// <summary>The failures of an action under the leadership in force, including a success after which PostgreSQL ended by itself.</summary>
    internal static FailedAttempts? FailedUnder(NodeView view, ActionKind kind) =>
        AttemptsOf(view, kind) is { } failed && failed.Context == ActionContexts.ContextOf(view.State) ? failed : null;

    internal static bool FailedHere(NodeView view, ActionKind kind) =>
        view.Memory.Actions.Last is { Succeeded: false } last && last.Kind == kind && last.Context == ActionContexts.ContextOf(view.State);

    /// <summary>After a failed action the same is tried again only after a pause, which grows (<see cref="ActionAttempts.PauseMs"/>).</summary>
    internal static bool TooSoon(NodeView view, ActionKind kind) =>
        AttemptsOf(view, kind) is { } failed && view.NowMs - failed.EndedMs < PauseMs(view, kind, failed);

    /// <summary>The same, as far as the failures are of the leadership or vacancy in force: under another it may well succeed.</summary>
    internal static bool TooSoonHere(NodeView view, ActionKind kind) =>
        TooSoon(view, kind) && AttemptsOf(view, kind)!.Context == ActionContexts.ContextOf(view.State);

    /// <summary>Why it failed and when it is tried again. The pause, not what is left of it: who reads it sees the same sentence until then.</summary>
    internal static string WhyLater(NodeView view, ActionKind kind)
    {
        FailedAttempts failed = AttemptsOf(view, kind)!;
        string times = failed.Count > 1 ? $" ({failed.Count} times in a row)" : "";
        return $"{failed.Reason}{times}; retrying after {PauseMs(view, kind, failed) / 1000d:0.#} s";
    }

    private static long PauseMs(NodeView view, ActionKind kind, FailedAttempts failed) =>
        ActionAttempts.PauseMs(kind, failed.Count, view.State.Settings.LoopWaitMs);

    internal static FailedAttempts? AttemptsOf(NodeView view, ActionKind kind)
    {
        FailedAttempts? counted = view.Memory.Actions.Attempts.Failed.GetValueOrDefault(kind);
        return view.Memory.Actions.Last is { Succeeded: false } last && last.Kind == kind && (counted is null || counted.EndedMs < last.EndedMs)
            ? new((counted?.Count ?? 0) + 1, last.EndedMs, last.Reason, last.Context)
            : counted;
    }
}
