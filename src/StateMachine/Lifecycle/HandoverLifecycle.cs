using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>Where a switchover or failover that an operator wants stands.</summary>
public enum HandoverState
{
    /// <summary>None is wanted.</summary>
    None,
    /// <summary>It is to happen at a time.</summary>
    Scheduled,
    /// <summary>It is to happen now.</summary>
    UnderWay,
}

/// <summary>What moves it.</summary>
public enum HandoverTrigger
{
    /// <summary>An operator asks for one now.</summary>
    Request,
    /// <summary>An operator asks for one at a time.</summary>
    Schedule,
    /// <summary>An operator, or the leader that cannot do it, drops it.</summary>
    Clear,
    /// <summary>An election left nothing of it to do.</summary>
    Elect,
    /// <summary>A node that it names was removed.</summary>
    Remove,
    /// <summary>An operator removed the cluster.</summary>
    Wipe,
}

/// <summary>The lifecycle of a switchover or failover as one table.</summary>
public static class HandoverLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<HandoverState, HandoverTrigger> Table { get; } = new(
        [
            new(HandoverState.None, HandoverTrigger.Request, HandoverState.UnderWay, "failover.request",
                "the leader stops for the candidate, or the open leader election prefers the candidate"),
            new(HandoverState.None, HandoverTrigger.Schedule, HandoverState.Scheduled, "failover.request", "the leader waits for the scheduled time"),
            new(HandoverState.Scheduled, HandoverTrigger.Request, HandoverState.UnderWay, "failover.request", "an immediate request replaces the scheduled request"),
            new(HandoverState.Scheduled, HandoverTrigger.Schedule, HandoverState.Scheduled, "failover.request", "the new schedule replaces the previous schedule"),
            new(HandoverState.UnderWay, HandoverTrigger.Request, HandoverState.UnderWay, "failover.request",
                "while the cluster has no leader, a new request replaces the previous request"),
            new(HandoverState.Scheduled, HandoverTrigger.Clear, HandoverState.None, "failover.clear", "the request was cancelled or missed its scheduled time"),
            new(HandoverState.UnderWay, HandoverTrigger.Clear, HandoverState.None, "failover.clear", "the request was cancelled, or the leader could not carry it out"),
            new(HandoverState.Scheduled, HandoverTrigger.Elect, HandoverState.None, "election.won",
                "the new leader is the candidate, or is not the leader named in the request"),
            new(HandoverState.UnderWay, HandoverTrigger.Elect, HandoverState.None, "election.won", "a leader was elected"),
            new(HandoverState.Scheduled, HandoverTrigger.Remove, HandoverState.None, "failover.clear", "a member named in the request was removed"),
            new(HandoverState.UnderWay, HandoverTrigger.Remove, HandoverState.None, "failover.clear", "a member named in the request was removed"),
            new(HandoverState.Scheduled, HandoverTrigger.Wipe, HandoverState.None, "cluster.wipe", "an operator removed the cluster"),
            new(HandoverState.UnderWay, HandoverTrigger.Wipe, HandoverState.None, "cluster.wipe", "an operator removed the cluster"),
        ],
        new Dictionary<HandoverTrigger, ImmutableArray<Guard>>
        {
            [HandoverTrigger.Request] =
            [
                .. Requests,
                For("no other request is in progress, unless the cluster has no leader", static (state, _) =>
                    state.Handover is { ScheduledAtUnixMs: null } pending
                        && (state.Leader is not null || state.FeatureLevel < FeatureLevels.LongMemoryLevel)
                        ? UnderWay(pending)
                        : null),
            ],
            [HandoverTrigger.Schedule] = Requests,
            [HandoverTrigger.Clear] = [new("the command refers to the pending request", IsAnother)],
        },
        WithoutRow);

    private static ImmutableArray<Guard> Requests =>
    [
        For("the cluster exists", static (state, c) =>
            state.Leadership.Phase is ClusterPhase.Uninitialized or ClusterPhase.Initializing ? ClusterLifecycle.Illegal(new(state, c)) : null),
        For("the candidate is a member", static (state, c) =>
            c.Candidate is { } wanted && !state.Members.ContainsKey(wanted) ? new(OutcomeCode.UnknownNode, Why.UnknownCandidate.Of(wanted)) : null),
        For("a failover names a candidate and is not scheduled", static (_, c) =>
            c.Kind == HandoverKind.Failover && (c.Candidate is null || c.ScheduledAtUnixMs is not null)
                ? new(OutcomeCode.Invalid, Why.FailoverNeedsCandidate.Of())
                : null),
        For("during a cluster pause, the request names a candidate", static (state, c) =>
            c.Candidate is null && state.Settings.Pause ? new(OutcomeCode.RequestConflict, Why.PausedNeedsCandidate.Of()) : null),
        For("for a switchover, the cluster has a leader", static (state, c) =>
            c.Kind == HandoverKind.Switchover && state.Leader is null ? new(OutcomeCode.NotReady, Why.NoLeader.Of()) : null),
        For("the leader named in the request is the current leader", static (state, c) =>
            c.Leader is { } named && state.Leader is { } leader && named != leader
                ? new(OutcomeCode.RequestConflict, Why.OtherLeader.Of(leader, named))
                : null),
        For("the candidate is not already the leader, unless the request accepts data loss for its promotion", static (state, c) =>
            c.Candidate is { } self && self == state.Leader
            && !(c.AcceptsDataLoss && state is { Leadership: Elected, FeatureLevel: >= FeatureLevels.ArchiveLevel } or { Restored: not null })
                ? new(OutcomeCode.RequestConflict, Why.LeadsAlready.Of(self))
                : null),
    ];

    /// <summary>The state that a request is in.</summary>
    public static HandoverState StateOf(HandoverRequest? request) => request switch
    {
        null => HandoverState.None,
        { ScheduledAtUnixMs: null } => HandoverState.UnderWay,
        _ => HandoverState.Scheduled,
    };

    private static Guard For(string condition, Func<ClusterState, RequestHandover, Refusal?> refuse) =>
        new(condition, asked => refuse(asked.State, (RequestHandover)asked.Command));

    private static Refusal? IsAnother(Asked asked) =>
        asked is { State.Handover: { } pending, Command: ClearHandover { RequestIndex: not 0 and var named } } && named != pending.RequestIndex
            ? new(OutcomeCode.StaleVersion, Why.OtherHandover.Of(pending.RequestIndex, named))
            : null;

    private static Refusal WithoutRow(HandoverTrigger trigger, Asked asked) =>
        asked.State.Handover is { } pending ? UnderWay(pending) : new(OutcomeCode.RequestConflict, Why.NoHandover.Of());

    private static Refusal UnderWay(HandoverRequest pending) =>
        new(OutcomeCode.RequestConflict, Why.HandoverUnderWay.Of(pending.Kind.ToString().ToLowerInvariant(), pending.RequestIndex));
}
