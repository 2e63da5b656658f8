using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>What became of the newest attempts of one kind of action.</summary>
/// <param name="Count">Attempts in a row that came to nothing.</param>
/// <param name="EndedMs">When the newest ended, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="Reason">Why it came to nothing.</param>
/// <param name="Context">The leadership or claim under which it ran.</param>
public sealed record FailedAttempts(int Count, long EndedMs, string Reason, string Context);

/// <summary>
/// Attempts that came to nothing, by kind of action. Kept apart from the newest action, because what repairs goes round: a clone that fails, a directory that
/// is cleared, a clone that fails. Whatever is repeated waits longer every time, up to a bound, and can say why.
/// </summary>
/// <param name="Failed">The kinds whose newest attempt came to nothing.</param>
public sealed record ActionAttempts(ImmutableSortedDictionary<ActionKind, FailedAttempts> Failed)
{
    /// <summary>The longest pause before what copies or creates data is tried again.</summary>
    public const long LongestMs = 60_000;

    /// <summary>The longest pause before a start is tried again: what keeps it down is often put right within it.</summary>
    public const long LongestStartMs = 30_000;

    /// <summary>The longest pause before a member whose promotion failed is a candidate again. It may be the only one.</summary>
    public const long LongestPromotionMs = 15_000;

    /// <summary>A server that ends within this time after a start that succeeded has not started to any purpose.</summary>
    public const long SettledMs = 60_000;

    /// <summary>Nothing failed.</summary>
    public static ActionAttempts None { get; } = new(ImmutableSortedDictionary<ActionKind, FailedAttempts>.Empty);

    private (ActionKind Kind, long EndedMs)? Started { get; init; }

    private ActionResult? Promoted { get; init; }

    /// <summary>Takes note of an action that ended.</summary>
    public ActionAttempts Observe(ActionResult ended)
    {
        bool start = ended.Kind is ActionKind.StartStandby;
        if (!ended.Succeeded) return Note(ended, ended.Reason) with { Started = null };
        // The very next thing that had to be done was to start it again: nobody had stopped it.
        bool again = start && Started is { } before && before.Kind == ended.Kind && ended.EndedMs - before.EndedMs < SettledMs;
        ActionAttempts next = again
            ? Note(ended, "PostgreSQL exited shortly after it started; see the PostgreSQL log")
            : this with { Failed = Failed.Remove(ended.Kind) };
        // A promotion is repeated under one epoch only if PostgreSQL ended before the promotion was recorded.
        if (ended.Kind == ActionKind.Promote)
        {
            if (Promoted is { } last && ended.EndedMs - last.EndedMs < SettledMs)
                next = last.Context == ended.Context ? Note(ended, "PostgreSQL exited right after its promotion; see the PostgreSQL log") : this;
            next = next with { Promoted = ended };
        }
        // A server that came up, or a whole copy, leaves behind what stood in its way.
        if (ended.Kind is ActionKind.StartStandby or ActionKind.StartPrimary or ActionKind.Promote or ActionKind.Clone)
            next = next with { Failed = next.Failed.RemoveRange([ActionKind.Rewind, ActionKind.RemoveData, ActionKind.Initialize]) };
        if (ended.Kind is ActionKind.StartPrimary or ActionKind.Promote or ActionKind.Restart)
            next = next with { Failed = next.Failed.RemoveRange([ActionKind.StartStandby, ActionKind.Clone]) };
        return next with { Started = start ? (ended.Kind, ended.EndedMs) : null };
    }

    /// <summary>How long the next attempt waits after this many in a row: one loop_wait, then twice as long every time.</summary>
    /// <param name="kind">Of what.</param>
    /// <param name="count">How many failed in a row.</param>
    /// <param name="loopWaitMs"><c>loop_wait</c>.</param>
    public static long PauseMs(ActionKind kind, int count, long loopWaitMs)
    {
        if (kind is ActionKind.Promote) return Math.Min(LongestPromotionMs, 1000L << Math.Clamp(count - 1, 0, 16));
        long first = Math.Max(loopWaitMs, 1000);
        // What only tells a running server something costs nothing, and is wanted as soon as it answers.
        if (kind is ActionKind.Follow or ActionKind.Restart or ActionKind.Stop) return first;
        long longest = Math.Max(first, kind is ActionKind.StartStandby or ActionKind.StartPrimary ? LongestStartMs : LongestMs);
        return Math.Min(longest, first << Math.Clamp(count - 1, 0, 16));
    }

    private ActionAttempts Note(ActionResult ended, string reason) => this with
    {
        Failed = Failed.SetItem(ended.Kind, new((Failed.GetValueOrDefault(ended.Kind)?.Count ?? 0) + 1, ended.EndedMs, reason, ended.Context)),
    };
}
