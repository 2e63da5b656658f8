using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>Whether clients wait in their poolers for a switchover.</summary>
public enum ClientState
{
    /// <summary>They are served.</summary>
    Served,
    /// <summary>They may wait.</summary>
    Waiting,
}

/// <summary>What makes them wait or go on.</summary>
public enum ClientTrigger
{
    /// <summary>The primary is about to stop for a switchover.</summary>
    Hold,
    /// <summary>One of several poolers lets its clients go on.</summary>
    ResumeSome,
    /// <summary>The last one does.</summary>
    ResumeAll,
    /// <summary>An operator removed the cluster.</summary>
    Wipe,
}

/// <summary>The lifecycle of clients that wait for a switchover as one table.</summary>
public static class ClientLifecycle
{
    /// <summary>How many poolers, and how many places where they connect to, the log takes.</summary>
    public const int Capacity = 100;

    /// <summary>The table.</summary>
    public static LifecycleTable<ClientState, ClientTrigger> Table { get; } = new(
        [
            new(ClientState.Served, ClientTrigger.Hold, ClientState.Waiting, "clients.hold",
                "the poolers are paused before the primary stops for a switchover"),
            new(ClientState.Waiting, ClientTrigger.Hold, ClientState.Waiting, "clients.hold-again",
                "another switchover starts before every pooler has confirmed that it resumed"),
            new(ClientState.Waiting, ClientTrigger.ResumeSome, ClientState.Waiting, "clients.resume-some", "one pooler resumed"),
            new(ClientState.Waiting, ClientTrigger.ResumeAll, ClientState.Served, "clients.resume", "all poolers resumed"),
            new(ClientState.Waiting, ClientTrigger.Wipe, ClientState.Served, "cluster.wipe", "an operator removed the cluster"),
        ],
        new Dictionary<ClientTrigger, ImmutableArray<Guard>>
        {
            [ClientTrigger.Hold] =
            [
                Guard.For<HoldClients>("the feature level supports pausing poolers", static (asked, _) => asked.State.FeatureLevel >= FeatureLevels.ClientsHeldLevel
                    ? null
                    : new(OutcomeCode.FeatureLevel, Why.HoldsLater.Of(asked.State.FeatureLevel, FeatureLevels.ClientsHeldLevel))),
                Guard.For<HoldClients>("the primary sent the command", static (asked, c) =>
                    asked.State.Leadership is Led led && led.Lease.Holder == c.Node ? null : new(OutcomeCode.NotHolder, Why.NotPrimary.Of(c.Node))),
                Guard.For<HoldClients>("the switchover or the primary's restart is in progress", static (asked, c) =>
                    asked.State.Handover?.Kind != HandoverKind.Failover && asked.State.InterruptsPrimary(c.RequestIndex)
                        ? null
                        : new(OutcomeCode.StaleVersion, Why.NoSwitchover.Of(c.RequestIndex))),
                Guard.For<HoldClients>("the command names 1 to 100 poolers", static (_, c) =>
                    c.Poolers.Length is > 0 and <= Capacity && c.Routes.Length <= Capacity
                        ? null
                        : new(OutcomeCode.Invalid, Why.PoolersNamed.Of(c.Poolers.Length, Capacity))),
            ],
            [ClientTrigger.ResumeSome] = [IsHeld],
            [ClientTrigger.ResumeAll] = [IsHeld],
        },
        static (_, asked) => ClusterLifecycle.Illegal(asked));

    private static Guard IsHeld => Guard.For<ReportResumed>("the pooler is recorded as paused", static (asked, c) =>
        asked.State.HeldClients is { } hold && hold.Index == c.HoldIndex && hold.Poolers.Contains(Limits.Brief(c.Pooler))
            ? null
            : new(OutcomeCode.RequestConflict, Why.NotHeld.Of(c.Pooler, c.HoldIndex)));

    /// <summary>Whether clients may wait.</summary>
    public static ClientState StateOf(ClientHold? hold) => hold is null ? ClientState.Served : ClientState.Waiting;
}
