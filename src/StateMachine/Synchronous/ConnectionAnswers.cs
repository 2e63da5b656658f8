using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>Decides the standby's side of a <see cref="ConnectionCheck"/>.</summary>
internal static class ConnectionAnswers
{
    /// <summary>
    /// The open check that this member can answer, or null. Data that went back in time says nothing about a
    /// connection.
    /// </summary>
    public static ConnectionCheck? Pending(NodeView view) =>
        view is { StateIsCurrent: true, Data: PresentData data } && !view.Verdict.Has(DataFinding.Reverted)
        && view.State.Members.GetValueOrDefault(view.Self)?.Connection is { IsOpen: true } check
        && check.Incarnation == data.Incarnation
        && (HasStreamed(view, check) || (data.WalEnd is not null && KnowsEnd(view)))
            ? check
            : null;

    /// <summary>Whether the last look is older than the question, and may therefore miss the confirmed WAL.</summary>
    public static bool NeedsLook(NodeView view) =>
        Pending(view) is not null && view.Observed.Postgres.LookedMs < view.Memory.Sync.Asked.AtMs;

    /// <summary>The answer that is due, or null.</summary>
    public static AnswerConnection? Due(NodeView view)
    {
        if (Pending(view) is not { } check || NeedsLook(view)) return null;
        if (HasStreamed(view, check)) return new(view.Self, check.Index, ConnectionAnswer.Streamed);
        WalPosition end = ((PresentData)view.Data).WalEnd!;
        bool hasTimeline = !end.IsBefore(check.Confirmed) || check.Confirmed.Lsn <= view.State.LatestPromotion?.ForkLsn;
        return new(view.Self, check.Index,
            end.Lsn >= check.Confirmed.Lsn && hasTimeline ? ConnectionAnswer.Has : ConnectionAnswer.Lacks);
    }

    private static bool KnowsEnd(NodeView view) =>
        view.Server is StandbyServer || (!view.IsBusy && (view.Server is ServerStopped || UnqueryableRules.End(view) is not null));

    private static bool HasStreamed(NodeView view, ConnectionCheck check) => view.Server is StandbyServer standby
        ? standby is { IsStreaming: true, Upstream: { } upstream } && upstream == view.State.Leader
            && standby.Timeline == check.Confirmed.Timeline && view.Report.ReceiveLsn >= check.Confirmed.Lsn
        // Without SQL, the upstream is known only if this agent has set it.
        : view is { State.Leadership: Led led, Memory.Replication.Upstream: { IsBeingSet: false } known }
            && known.Name == led.Lease.Holder && view.Observed.Directory.FollowMark?.IsFor(led.Promotion) == true
            && led.Promotion.Timeline == check.Confirmed.Timeline && view.Server.Recovery.Streamed >= check.Confirmed.Lsn;
}
