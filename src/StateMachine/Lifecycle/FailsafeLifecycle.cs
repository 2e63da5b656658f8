using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>Whether a topology of failsafe mode is in force.</summary>
public enum FailsafeState
{
    /// <summary>None is.</summary>
    Off,
    /// <summary>One is: only its members may be elected.</summary>
    On,
}

/// <summary>What changes it.</summary>
public enum FailsafeTrigger
{
    /// <summary>The primary names the members.</summary>
    Set,
    /// <summary>The primary names none.</summary>
    TurnOff,
    /// <summary>The last member was removed from the cluster.</summary>
    Remove,
    /// <summary>The Raft group was formed anew.</summary>
    Forget,
    /// <summary>An operator removed the cluster.</summary>
    Wipe,
}

/// <summary>The lifecycle of the topology of failsafe mode as one table.</summary>
public static class FailsafeLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<FailsafeState, FailsafeTrigger> Table { get; } = new(
        [
            new(FailsafeState.Off, FailsafeTrigger.Set, FailsafeState.On, "failsafe.topology",
                "the primary may continue without a quorum while all of these members confirm its leadership"),
            new(FailsafeState.Off, FailsafeTrigger.TurnOff, FailsafeState.Off, "failsafe.topology", "failsafe mode stays off"),
            new(FailsafeState.On, FailsafeTrigger.Set, FailsafeState.On, "failsafe.topology", "a member joined, left or changed its address"),
            new(FailsafeState.On, FailsafeTrigger.TurnOff, FailsafeState.Off, "failsafe.topology",
                "failsafe mode is off: without a quorum the primary stops"),
            new(FailsafeState.On, FailsafeTrigger.Remove, FailsafeState.Off, "failsafe.topology",
                "the last member of the topology was removed while the cluster had no leader"),
            new(FailsafeState.On, FailsafeTrigger.Forget, FailsafeState.Off, "failsafe.topology",
                "the Raft group was re-created, so earlier failsafe acknowledgements no longer apply"),
            new(FailsafeState.On, FailsafeTrigger.Wipe, FailsafeState.Off, "cluster.wipe", "an operator removed the cluster"),
        ],
        new Dictionary<FailsafeTrigger, ImmutableArray<Guard>> { [FailsafeTrigger.Set] = Conditions, [FailsafeTrigger.TurnOff] = Conditions },
        static (_, asked) => ClusterLifecycle.Illegal(asked));

    private static ImmutableArray<Guard> Conditions =>
    [
        Guard.For<SetFailsafeTopology>("the cluster has a leader", static (asked, _) => asked.State.Lease is null ? ClusterLifecycle.Illegal(asked) : null),
        ClusterGuards.InForce<SetFailsafeTopology>(static c => c.Epoch),
        ClusterGuards.Leased<SetFailsafeTopology>("the leader has renewed the lease since its election", static (_, lease, c) =>
            lease.OwnRenewal ? null : new(OutcomeCode.NotReady, Why.HolderNotRenewed.Of(lease.Holder, c.Epoch))),
        // That agent must know every topology that may be in force: it asks all of their members.
        ClusterGuards.Leased<SetFailsafeTopology>("the leader's current agent process sent the command", static (asked, lease, _) =>
            lease.RenewedBy.Proposer == asked.Id.Proposer
                ? null
                : new(OutcomeCode.LeaseRenewed, Why.RestartedSinceTopology.Of(lease.Holder, lease.LastRenewalIndex))),
        ClusterGuards.Leased<SetFailsafeTopology>("the command refers to the current topology version", static (asked, _, c) =>
            asked.State.FailsafeVersion == c.ExpectedVersion
                ? null
                : new(OutcomeCode.StaleVersion, Why.OtherTopology.Of(asked.State.FailsafeVersion, c.ExpectedVersion))),
        ClusterGuards.Leased<SetFailsafeTopology>("the topology is empty or includes the leader", static (_, lease, c) =>
            c.Topology.IsEmpty || c.Topology.ContainsKey(lease.Holder) ? null : new(OutcomeCode.Invalid, Why.TopologyWithoutHolder.Of(lease.Holder))),
    ];

    /// <summary>Whether a topology is in force.</summary>
    public static FailsafeState StateOf(ImmutableSortedDictionary<NodeName, string> topology) => topology.IsEmpty ? FailsafeState.Off : FailsafeState.On;
}
