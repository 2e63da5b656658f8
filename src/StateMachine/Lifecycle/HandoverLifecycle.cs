using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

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
                "the leader stops for the candidate, or an election is open to it first"),
            new(HandoverState.None, HandoverTrigger.Schedule, HandoverState.Scheduled, "failover.request", "the leader waits for the time"),
            new(HandoverState.Scheduled, HandoverTrigger.Request, HandoverState.UnderWay, "failover.request", "what is wanted now replaces what was scheduled"),
            new(HandoverState.Scheduled, HandoverTrigger.Schedule, HandoverState.Scheduled, "failover.request", "the newer time counts"),
            new(HandoverState.UnderWay, HandoverTrigger.Request, HandoverState.UnderWay, "failover.request",
                "nobody leads, and the node that was named may be unable to: the newer request counts"),
            new(HandoverState.Scheduled, HandoverTrigger.Clear, HandoverState.None, "failover.clear", "it was dropped, or its time is over"),
            new(HandoverState.UnderWay, HandoverTrigger.Clear, HandoverState.None, "failover.clear", "it was dropped, or the leader did not find a way"),
            new(HandoverState.Scheduled, HandoverTrigger.Elect, HandoverState.None, "election.won",
                "the candidate leads already, or another leader than the one that it names"),
            new(HandoverState.UnderWay, HandoverTrigger.Elect, HandoverState.None, "election.won", "somebody was elected"),
            new(HandoverState.Scheduled, HandoverTrigger.Remove, HandoverState.None, "failover.clear", "the node that it names is no member any more"),
            new(HandoverState.UnderWay, HandoverTrigger.Remove, HandoverState.None, "failover.clear", "the node that it names is no member any more"),
            new(HandoverState.Scheduled, HandoverTrigger.Wipe, HandoverState.None, "cluster.wipe", "there is no cluster any more"),
            new(HandoverState.UnderWay, HandoverTrigger.Wipe, HandoverState.None, "cluster.wipe", "there is no cluster any more"),
        ],
        new Dictionary<HandoverTrigger, ImmutableArray<Guard>>
        {
            [HandoverTrigger.Request] =
            [
                .. Requests,
                For("no other is under way while somebody leads", static (state, _) =>
                    state.Handover is { ScheduledAtUnixMs: null } pending
                        && (state.Leader is not null || state.FeatureLevel < ClusterStateMachine.LongMemoryLevel)
                        ? UnderWay(pending)
                        : null),
            ],
            [HandoverTrigger.Schedule] = Requests,
            [HandoverTrigger.Clear] = [new("it is the request that is pending", IsAnother)],
        },
        WithoutRow);

    private static ImmutableArray<Guard> Requests =>
    [
        For("the cluster exists", static (state, c) =>
            state.Leadership.Phase is ClusterPhase.Uninitialized or ClusterPhase.Initializing ? ClusterLifecycle.Illegal(new(state, c)) : null),
        For("the candidate is a member", static (state, c) =>
            c.Candidate is { } wanted && !state.Members.ContainsKey(wanted) ? new(OutcomeCode.UnknownNode, Why.UnknownCandidate.Of(wanted)) : null),
        For("a failover has a candidate and no time", static (_, c) =>
            c.Kind == HandoverKind.Failover && (c.Candidate is null || c.ScheduledAtUnixMs is not null)
                ? new(OutcomeCode.Invalid, Why.FailoverNeedsCandidate.Of())
                : null),
        For("in pause there is a candidate", static (state, c) =>
            c.Candidate is null && state.Settings.Pause ? new(OutcomeCode.RequestConflict, Why.PausedNeedsCandidate.Of()) : null),
        For("a switchover has a leader to switch over from", static (state, c) =>
            c.Kind == HandoverKind.Switchover && state.Leader is null ? new(OutcomeCode.NotReady, Why.NoLeader.Of()) : null),
        For("the leader is the one that is named", static (state, c) =>
            c.Leader is { } named && state.Leader is { } leader && named != leader
                ? new(OutcomeCode.RequestConflict, Why.OtherLeader.Of(leader, named))
                : null),
        For("the candidate does not lead already", static (state, c) =>
            c.Candidate is { } self && self == state.Leader ? new(OutcomeCode.RequestConflict, Why.LeadsAlready.Of(self)) : null),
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
