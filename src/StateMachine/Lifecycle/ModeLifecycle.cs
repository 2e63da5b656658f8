using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>Where an order of operators for one node stands.</summary>
public enum ModeState
{
    /// <summary>None is in force.</summary>
    Off,
    /// <summary>One is.</summary>
    On,
}

/// <summary>What moves it.</summary>
public enum ModeTrigger
{
    /// <summary>An operator gives it, or gives it anew with another end or reason.</summary>
    Set,
    /// <summary>An operator takes it back.</summary>
    End,
    /// <summary>Its time is over.</summary>
    Expire,
    /// <summary>The member was removed.</summary>
    Remove,
}

/// <summary>The lifecycle of maintenance, and that of a fence, as one table.</summary>
public static class ModeLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<ModeState, ModeTrigger> Table { get; } = new(
        [
            new(ModeState.Off, ModeTrigger.Set, ModeState.On, "mode.set", "an operator turned the mode on"),
            new(ModeState.On, ModeTrigger.Set, ModeState.On, "mode.set", "a new request replaces the end time and the reason"),
            new(ModeState.On, ModeTrigger.End, ModeState.Off, "mode.end", "an operator turned the mode off"),
            new(ModeState.On, ModeTrigger.Expire, ModeState.Off, "mode.expire", "the end time has passed"),
            new(ModeState.On, ModeTrigger.Remove, ModeState.Off, "peer.remove", "the member was removed"),
        ],
        new Dictionary<ModeTrigger, ImmutableArray<Guard>>
        {
            [ModeTrigger.Set] =
            [
                IsKnown,
                Guard.For<SetNodeMode>("the end time is in the future", static (asked, c) =>
                    c.UntilUnixMs is { } until && until <= asked.UnixMs ? new(OutcomeCode.Invalid, Why.ModeIsPast.Of(ModeOrder.Utc(until))) : null),
                Guard.For<SetNodeMode>("the cluster exists", static (asked, _) =>
                    asked.State.Leadership.Phase is ClusterPhase.Uninitialized or ClusterPhase.Initializing ? ClusterLifecycle.Illegal(asked) : null),
                Guard.For<SetNodeMode>("a member that enters node maintenance is not the leader", static (asked, c) =>
                    c.Mode == NodeMode.Maintenance && asked.State.Leader == c.Node && asked.State.Members[c.Node].Maintenance is null
                        ? new(OutcomeCode.RequestConflict, Why.MaintenanceOfLeader.Of(c.Node))
                        : null),
                Guard.For<SetNodeMode>("the leader is not manually fenced during a cluster pause", static (asked, c) =>
                    c.Mode == NodeMode.Fence && asked.State.Leader == c.Node && asked.State.Settings.Pause
                        ? new(OutcomeCode.RequestConflict, Why.FenceInPause.Of(c.Node))
                        : null),
            ],
            [ModeTrigger.End] = [IsKnown, IsInForce],
            [ModeTrigger.Expire] =
            [
                IsKnown, IsInForce,
                Guard.For<EndNodeMode>("the end time has passed", static (asked, c) =>
                    asked.State.Members[c.Node].OrderOf(c.Mode) is { } order && !order.IsOver(asked.UnixMs)
                        ? new(OutcomeCode.NotReady, Why.ModeNotOver.Of(c.Node, c.Mode.ToString().ToLowerInvariant()))
                        : null),
            ],
        },
        static (_, asked) => asked.Command is EndNodeMode c
            ? new(OutcomeCode.RequestConflict, (c.Mode == NodeMode.Fence ? Why.NotFenced : Why.NoMaintenance).Of(c.Node))
            : ClusterLifecycle.Illegal(asked));

    /// <summary>The state that an order is in.</summary>
    public static ModeState StateOf(ModeOrder? order) => order is null ? ModeState.Off : ModeState.On;

    private static Guard IsKnown => new("the feature level supports these modes, and the node is a member", static asked =>
    {
        NodeName? node = asked.Command switch { SetNodeMode c => c.Node, EndNodeMode c => c.Node, _ => null };
        return node is not { } named ? null
            : asked.State.FeatureLevel < FeatureLevels.ModesLevel
                ? new(OutcomeCode.FeatureLevel, Why.ModesLater.Of(asked.State.FeatureLevel, FeatureLevels.ModesLevel))
            : asked.State.Members.ContainsKey(named) ? null
            : new(OutcomeCode.UnknownNode, Why.UnknownMember.Of(named));
    });

    private static Guard IsInForce => Guard.For<EndNodeMode>("the command refers to the current request", static (asked, c) =>
        c.RequestIndex != 0 && asked.State.Members[c.Node].OrderOf(c.Mode) is { } order && order.RequestIndex != c.RequestIndex
            ? new(OutcomeCode.StaleVersion, Why.OtherMode.Of(order.RequestIndex, c.RequestIndex))
            : null);
}
