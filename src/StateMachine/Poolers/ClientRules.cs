using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Poolers;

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

    /// <summary>The poolers that this node has to tell now.</summary>
    public static ImmutableArray<string> Due(NodeView view) => view.State.HeldClients is not { } hold ? []
        : MayGoOn(view) ? Due(view, hold)
        : view is { StateIsCurrent: true, State.Leadership: Elected } && view.State.Leader == view.Self ? DuringPromotion(view, hold)
        : [];

    /// <summary>What the log does not know yet of poolers that were told.</summary>
    public static IEnumerable<ReportResumed> News(NodeView view) => view.State.HeldClients is { } hold ? News(view, hold) : [];

    /// <summary>Why a proxy must not update itself now, or null. A reload would strand the clients that wait for a primary.</summary>
    /// <remarks>A restore can take away the proxy's role, which only an update repairs, and its replicas can need hours.</remarks>
    public static string? WhyProxyUpdatesWait(ClusterState state, long unixNowMs) =>
        state.Operation is { } operation and not { Kind: Operation.Restore, Step.Name: Operation.RestoreReplicas }
            ? $"operation {operation.Id} ({operation.Kind}) is running"
        : state.Handover?.IsDue(unixNowMs) == true || (state.HeldClients is not null && !ClientWatch.IsOver(state)) ? "a switchover is in progress"
        : null;

    /// <summary>Whether the time is over for which clients wait at most.</summary>
    public static bool IsOverdue(NodeView view) => view.NowMs >= DeadlineMs(view);

    /// <summary>When <see cref="Due(NodeView)"/> may have another answer although nothing happens, CLOCK_BOOTTIME milliseconds; null when it will not.</summary>
    public static long? NextMs(NodeView view) => view.State.HeldClients is null
        ? (view.Memory.Clients.WentOnAtMs is { } wentOn && wentOn + ForgetMs > view.NowMs ? wentOn + ForgetMs : null)
        : view.Traits.Poolers.IsEmpty || IsOverdue(view)
        ? null
        : view.Memory.Clients.OverAtMs is { } over && over + OthersWaitMs > view.NowMs
            ? over + OthersWaitMs
            : DeadlineMs(view);

    /// <summary>The HAProxy of <c>proxy setup</c> holds connections until there is a primary, so its PgBouncer need not wait.</summary>
    private static ImmutableArray<string> DuringPromotion(NodeView view, ClientHold hold) =>
        Due(view, hold).RemoveAll(pooler => ProxyRules.OfPooler(view.State, pooler) is null);

    private static long DeadlineMs(NodeView view) =>
        view.Memory.Clients.HeldAtMs + Math.Max(view.Traits.ResumeTimeoutMs, view.State.HoldsPrimary ? view.State.Settings.TtlMs : 0);

    internal static ImmutableArray<string> Due(NodeView view, ClientHold hold) =>
        [.. hold.Poolers.Where(pooler => view.Traits.Poolers.Contains(pooler) && !view.Observed.Poolers.HasResumed(hold, pooler))];

    internal static IEnumerable<ReportResumed> News(NodeView view, ClientHold hold) =>
        hold.Poolers.Where(pooler => view.Observed.Poolers.HasResumed(hold, pooler) || WasRemoved(view, hold, pooler))
            .Select(pooler => new ReportResumed(view.Self, hold.Index, pooler));

    /// <summary>
    /// No node resumes a pooler that the operator has removed. Another node may never have known the pooler, so the node
    /// that paused it decides, and the leader only in its absence.
    /// </summary>
    private static bool WasRemoved(NodeView view, ClientHold hold, string pooler)
    {
        bool isPresent = view.State.Members.GetValueOrDefault(hold.Node)?.Presence == MemberPresence.Alive;
        return view is { StateIsCurrent: true, Memory.Clients.OverAtMs: not null } && IsOverdue(view)
            && view.Self == (isPresent ? hold.Node : view.State.Leader) && !view.Traits.Poolers.Contains(pooler);
    }

    private static bool MayGoOn(NodeView view)
    {
        if (IsOverdue(view)) return true;
        if (!view.StateIsCurrent || view.Memory.Clients.OverAtMs is not { } over) return false;
        return view.NowMs - over >= OthersWaitMs
            || (view.State.Leader == view.Self && view.Server is PrimaryServer
                && !(view.Observed.Action.Interrupts && view.Observed.Action.Running is ActionKind.Stop or ActionKind.Restart));
    }

    /// <summary>
    /// Whether others need to hear what this node has before one of them can be elected (quorum mode): then it says so also where it may never lead, and for a
    /// candidate that people named in pause.
    /// </summary>
    internal static bool IsAsked(NodeView view) =>
        view.State.Sync.Quorum > 0 && view.Data is PresentData data && view.State.Sync.Covers(view.Self, data.Incarnation);
}
