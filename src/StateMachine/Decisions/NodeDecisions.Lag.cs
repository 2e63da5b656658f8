using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <content>
/// A switchover waits for a candidate that has too much replication lag. Under load every replica has that much for a
/// moment after each lease renewal, because the renewal carries a newer position than the replica's last report.
/// </content>
public static partial class NodeDecisions
{
    /// <summary>A stopped primary has sent all its WAL, so only the candidate's report is missing. Clients wait meanwhile.</summary>
    private const long LastReportMs = 2_000;

    /// <summary>The next value of <see cref="NodeView.CandidateLag"/>.</summary>
    internal static (long RequestIndex, long SinceMs)? ObserveCandidateLag((long RequestIndex, long SinceMs)? before, NodeView world) =>
        world.State is { Leadership: Led led, Handover: { } request } && led.Lease.Holder == world.Self && request.IsDue(world.UnixNowMs)
        && LaggingCandidate(world, led, request, primaryRuns: true) is not null
            ? before?.RequestIndex == request.RequestIndex ? before : (request.RequestIndex, world.NowMs)
            : null;

    private static NodeName? LaggingCandidate(NodeView view, Led led, HandoverRequest request, bool primaryRuns) =>
        SwitchoverRules.Choose(view.State, view.Self, request, led.Promotion.Timeline, primaryRuns).Candidate is null
            ? SwitchoverRules.Choose(SwitchoverRules.WithoutLag(view.State), view.Self, request, led.Promotion.Timeline, primaryRuns).Candidate
            : null;

    private static Decision? AwaitCandidate(NodeView view, Led led, HandoverRequest request) =>
        view.NowMs - (view.CandidateLag?.SinceMs ?? view.NowMs) < SwitchoverRules.CandidateWaitMs
        && LaggingCandidate(view, led, request, primaryRuns: true) is { } candidate
            ? Decision.Wait(NodeRule.SwitchoverCatchUp,
                $"waiting up to {SwitchoverRules.CandidateWaitMs / 1000} s for {candidate} to catch up before the switchover")
            : null;

    private static Decision? AwaitLastReport(NodeView view, Led led, HandoverRequest request) =>
        view.LastAction is { Kind: ActionKind.Stop, Succeeded: true } stop && view.NowMs - stop.EndedMs < LastReportMs
        && LaggingCandidate(view, led, request, primaryRuns: false) is { } candidate
            ? Decision.Wait(NodeRule.SwitchoverCatchUp, $"PostgreSQL is stopped; waiting for {candidate} to report the last WAL")
            : null;
}
