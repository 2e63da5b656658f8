using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// When clients that wait in their poolers for a switchover may go on, and who sees to it. The primary does: the next one, or the present one when nothing
/// came of it. Every other node that knows the poolers does it after a moment, and each by its own clock when the log falls silent: no pooler waits for a node
/// that died.
/// </summary>
public static class ClientRules
{
    /// <summary>How long the others leave it to the primary, in milliseconds.</summary>
    public const long OthersWaitMs = 2_000;

    /// <summary>
    /// How long load balancers may take the former primary for the present one after clients have gone on, in milliseconds: with packaging/haproxy.cfg they
    /// notice within 0.6 s after its end, and clients do not go on before 0.2 s of that are over.
    /// </summary>
    public const long ForgetMs = 1_000;

    /// <summary>Whether there is a primary to go on with, as far as the log tells.</summary>
    public static bool IsOver(ClusterState state) =>
        state is { HeldClients: { } hold, Leadership: Led led } && (led.Lease.Epoch != hold.Epoch || !state.InterruptsPrimary(hold.RequestIndex));

    /// <summary>The poolers that this node has to tell now.</summary>
    public static ImmutableArray<string> Due(NodeView view) => view.State.HeldClients is { } hold && MayGoOn(view) ? Due(view, hold) : [];

    /// <summary>What the log does not know yet of poolers that were told.</summary>
    public static IEnumerable<ReportResumed> News(NodeView view) => view.State.HeldClients is { } hold ? News(view, hold) : [];

    /// <summary>Whether the time is over for which clients wait at most.</summary>
    public static bool IsOverdue(NodeView view) => view.NowMs - view.ClientWatch.HeldAtMs >= view.Traits.ResumeTimeoutMs;

    /// <summary>When <see cref="Due(NodeView)"/> may have another answer although nothing happens, CLOCK_BOOTTIME milliseconds; null when it will not.</summary>
    public static long? NextMs(NodeView view) => view.State.HeldClients is null
        ? (view.ClientWatch.WentOnAtMs is { } wentOn && wentOn + ForgetMs > view.NowMs ? wentOn + ForgetMs : null)
        : view.Traits.Poolers.IsEmpty || IsOverdue(view)
        ? null
        : view.ClientWatch.OverAtMs is { } over && over + OthersWaitMs > view.NowMs
            ? over + OthersWaitMs
            : view.ClientWatch.HeldAtMs + view.Traits.ResumeTimeoutMs;

    private static ImmutableArray<string> Due(NodeView view, ClientHold hold) =>
        [.. hold.Poolers.Where(pooler => view.Traits.Poolers.Contains(pooler) && !view.Poolers.HasResumed(hold, pooler))];

    private static IEnumerable<ReportResumed> News(NodeView view, ClientHold hold) =>
        hold.Poolers.Where(pooler => view.Poolers.HasResumed(hold, pooler)).Select(pooler => new ReportResumed(view.Self, hold.Index, pooler));

    private static bool MayGoOn(NodeView view)
    {
        if (IsOverdue(view)) return true;
        if (!view.StateIsCurrent || view.ClientWatch.OverAtMs is not { } over) return false;
        return view.NowMs - over >= OthersWaitMs
            || (view.State.Leader == view.Self && view.Server is PrimaryServer
                && !(view.Interrupts && view.RunningAction is ActionKind.Stop or ActionKind.Restart));
    }
}

/// <summary>Since when this node knows that clients wait, by its own clock.</summary>
/// <param name="Index">By which order; 0 when none do.</param>
/// <param name="HeldAtMs">Since when, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="OverAtMs">Since when they need not any more; null while they must.</param>
public sealed record ClientWatch(long Index, long HeldAtMs, long? OverAtMs)
{
    /// <summary>No clients wait.</summary>
    public static ClientWatch None { get; } = new(0, 0, null);

    /// <summary>The primary from whose clients the last ones were that waited; null when none did.</summary>
    public NodeName? Former { get; init; }

    /// <summary>Since when these have gone on, CLOCK_BOOTTIME milliseconds; null while clients wait.</summary>
    public long? WentOnAtMs { get; init; }

    /// <summary>Takes note of the state.</summary>
    public ClientWatch Observe(ClusterState state, long nowMs)
    {
        if (state.HeldClients is not { } hold) return Index == 0 ? this : None with { Former = Former, WentOnAtMs = nowMs };
        bool isKnown = hold.Index == Index, isOver = ClientRules.IsOver(state);
        return isKnown && isOver == OverAtMs is not null ? this : new(hold.Index, isKnown ? HeldAtMs : nowMs, isOver ? nowMs : null) { Former = hold.Node };
    }
}

/// <summary>What a node has done with the poolers that it knows.</summary>
public sealed record PoolerWork
{
    /// <summary>Nothing.</summary>
    public static PoolerWork None { get; } = new();

    /// <summary>The switchover for which a checkpoint was written and the poolers were asked, <see cref="HandoverRequest.RequestIndex"/>.</summary>
    public long PreparedFor { get; init; }
    /// <summary>The poolers that answered.</summary>
    public ImmutableArray<string> Ready { get; init; } = [];
    /// <summary>Where they connect to, as far as this node can look there.</summary>
    public ImmutableArray<string> Routes { get; init; } = [];
    /// <summary>
    /// The order that was carried out last, <see cref="ClientHold.Index"/>: no client of these poolers does anything any more, unless there is a problem.
    /// </summary>
    public long PausedFor { get; init; }
    /// <summary>Why there can be no switchover without errors; empty when nothing is in the way.</summary>
    public string Problem { get; init; } = "";
    /// <summary>The order after which clients went on.</summary>
    public long ResumedFor { get; init; }
    /// <summary>The poolers whose clients did.</summary>
    public ImmutableArray<string> Resumed { get; init; } = [];

    /// <summary>Whether this node has seen to it that the clients of a pooler go on.</summary>
    public bool HasResumed(ClientHold hold, string pooler) => ResumedFor == hold.Index && Resumed.Contains(pooler);

    /// <summary>Takes note of a pooler whose clients go on.</summary>
    public PoolerWork After(ClientHold hold, string pooler) =>
        this with { ResumedFor = hold.Index, Resumed = ResumedFor != hold.Index ? [pooler] : Resumed.Contains(pooler) ? Resumed : Resumed.Add(pooler) };
}
