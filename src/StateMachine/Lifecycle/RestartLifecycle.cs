using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>Where the scheduled restart of a member stands.</summary>
public enum RestartState
{
    /// <summary>None is scheduled.</summary>
    None,
    /// <summary>One is.</summary>
    Scheduled,
}

/// <summary>What moves it.</summary>
public enum RestartTrigger
{
    /// <summary>An operator schedules it.</summary>
    Schedule,
    /// <summary>It is done, its conditions do not hold, or an operator drops it.</summary>
    Clear,
    /// <summary>The member was removed.</summary>
    Remove,
}

/// <summary>The lifecycle of the scheduled restart of a member as one table.</summary>
public static class RestartLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<RestartState, RestartTrigger> Table { get; } = new(
        [
            new(RestartState.None, RestartTrigger.Schedule, RestartState.Scheduled, "restart.schedule",
                "the member will restart PostgreSQL at the scheduled time if the restart conditions are met"),
            new(RestartState.Scheduled, RestartTrigger.Clear, RestartState.None, "restart.clear", "the restart finished, was cancelled, or did not meet its conditions"),
            new(RestartState.Scheduled, RestartTrigger.Remove, RestartState.None, "peer.remove", "the member was removed"),
        ],
        new Dictionary<RestartTrigger, ImmutableArray<Guard>>
        {
            [RestartTrigger.Schedule] =
            [
                new("the node is a member", static asked => MemberOf(asked) is null ? new(OutcomeCode.UnknownNode, Why.UnknownMember.Of(NodeOf(asked))) : null),
                new("the PostgreSQL version in the restart conditions is valid", static asked =>
                    asked.Command is ScheduleRestart { Conditions.PostgresVersion: { } version } && ServerVersionText.Problem(version, out _) is { } problem
                        ? new(OutcomeCode.Invalid, problem)
                        : null),
            ],
            [RestartTrigger.Clear] = [new("the command refers to the scheduled restart", IsAnother)],
        },
        static (_, asked) => new(OutcomeCode.RequestConflict, MemberOf(asked)?.ScheduledRestart is { } known
            ? Why.RestartScheduled.Of(NodeOf(asked), known.AtText)
            : Why.NoRestart.Of(NodeOf(asked))));

    /// <summary>The state that a member's restart is in.</summary>
    public static RestartState StateOf(Member? member) => member?.ScheduledRestart is null ? RestartState.None : RestartState.Scheduled;

    private static NodeName NodeOf(Asked asked) => asked.Command switch
    {
        ScheduleRestart c => c.Node,
        ClearRestart c => c.Node,
        RemovePeer c => c.Node,
        _ => throw new InvalidOperationException($"{asked.Command.GetType().Name} does not apply to a scheduled restart."),
    };

    private static Member? MemberOf(Asked asked) => asked.State.Members.GetValueOrDefault(NodeOf(asked));

    private static Refusal? IsAnother(Asked asked) =>
        asked.Command is ClearRestart { RequestIndex: not 0 and var named } && MemberOf(asked)?.ScheduledRestart is { } known && named != known.RequestIndex
            ? new(OutcomeCode.StaleVersion, Why.OtherRestart.Of(known.RequestIndex, named))
            : null;
}
