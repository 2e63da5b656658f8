using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>Whether there is a synchronous set, by which elections judge who has every acknowledged commit.</summary>
public enum SyncSetState
{
    /// <summary>There is none: the most WAL wins.</summary>
    Off,
    /// <summary>There is one.</summary>
    On,
}

/// <summary>What changes it.</summary>
public enum SyncSetTrigger
{
    /// <summary>The primary begins to keep one.</summary>
    TurnOn,
    /// <summary>Standbys come to it.</summary>
    Add,
    /// <summary>Standbys leave it.</summary>
    Drop,
    /// <summary>The last standby leaves it.</summary>
    Empty,
    /// <summary>Another number of others must confirm an election.</summary>
    Count,
    /// <summary>The primary keeps none any more.</summary>
    TurnOff,
    /// <summary>Another primary takes it over.</summary>
    Elect,
    /// <summary>A standby of it was removed from the cluster.</summary>
    Remove,
    /// <summary>The Raft group was formed anew.</summary>
    Forget,
    /// <summary>The cluster follows a primary outside of it.</summary>
    Follow,
    /// <summary>An operator removed the cluster.</summary>
    Wipe,
    /// <summary>The major version changes.</summary>
    Upgrade,
    /// <summary>The connection with a member's name is foreign, or cannot be checked.</summary>
    Distrust,
}

/// <summary>
/// The lifecycle of the synchronous set as one table. What the next change of it may be is for <see cref="Synchronous.SyncPlan"/> to say, on the primary.
/// </summary>
public static class SyncSetLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<SyncSetState, SyncSetTrigger> Table { get; } = new(
        [
            new(SyncSetState.Off, SyncSetTrigger.TurnOn, SyncSetState.On, "sync.on", "the primary starts to maintain a synchronous set"),
            new(SyncSetState.Off, SyncSetTrigger.TurnOff, SyncSetState.Off, "sync.off", "synchronous mode stays off"),
            new(SyncSetState.On, SyncSetTrigger.Add, SyncSetState.On, "sync.added", "a standby joined the set and can be elected if enough other standbys respond"),
            new(SyncSetState.On, SyncSetTrigger.Drop, SyncSetState.On, "sync.removed", "a standby left the set"),
            new(SyncSetState.On, SyncSetTrigger.Empty, SyncSetState.On, "sync.degraded", "only the primary has every acknowledged commit"),
            new(SyncSetState.On, SyncSetTrigger.Count, SyncSetState.On, "sync.quorum", "the number of standbys that must respond in a leader election changed"),
            new(SyncSetState.On, SyncSetTrigger.TurnOff, SyncSetState.Off, "sync.off", "commits no longer wait for a standby"),
            new(SyncSetState.On, SyncSetTrigger.Elect, SyncSetState.On, "election.won",
                "the previous primary replaces the winner in the set, because it also has every acknowledged commit"),
            new(SyncSetState.On, SyncSetTrigger.Remove, SyncSetState.On, "sync.removed", "the standby was removed from the cluster"),
            new(SyncSetState.On, SyncSetTrigger.Distrust, SyncSetState.On, "sync.removed",
                "the connection with the standby's name is foreign, or cannot be checked"),
            new(SyncSetState.On, SyncSetTrigger.Forget, SyncSetState.Off, "sync.off", "lost Raft log entries may have changed the set"),
            new(SyncSetState.On, SyncSetTrigger.Follow, SyncSetState.Off, "sync.off", "the cluster became a standby cluster and accepts no commits"),
            new(SyncSetState.On, SyncSetTrigger.Upgrade, SyncSetState.On, "sync.upgraded",
                "the set becomes the members whose data the other major version continues"),
            new(SyncSetState.On, SyncSetTrigger.Wipe, SyncSetState.Off, "cluster.wipe", "an operator removed the cluster"),
        ],
        new[] { SyncSetTrigger.TurnOn, SyncSetTrigger.Add, SyncSetTrigger.Drop, SyncSetTrigger.Empty, SyncSetTrigger.Count, SyncSetTrigger.TurnOff }
            .ToDictionary(static trigger => trigger, static _ => Conditions),
        static (_, asked) => ClusterLifecycle.Illegal(asked));

    private static ImmutableArray<Guard> Conditions =>
    [
        Guard.For<SetSyncState>("the cluster has a leader", static (asked, _) => asked.State.Lease is null ? ClusterLifecycle.Illegal(asked) : null),
        ClusterGuards.InForce<SetSyncState>(static c => c.Epoch),
        ClusterGuards.Leased<SetSyncState>("the command refers to the current version of the set", static (asked, _, c) =>
            asked.State.Sync.Version == c.ExpectedVersion
                ? null
                : new(OutcomeCode.StaleVersion, Why.OtherSyncVersion.Of(asked.State.Sync.Version, c.ExpectedVersion))),
        ClusterGuards.Leased<SetSyncState>("the set names the current leader", static (_, lease, c) =>
            c.Leader is { } leader && leader != lease.Holder ? new(OutcomeCode.NotHolder, Why.SetOfAnother.Of(lease.Holder, leader)) : null),
        ClusterGuards.Leased<SetSyncState>("the standbys and the quorum value are valid for a leader election",
            static (_, _, c) => WhyUncountable(c) is { } problem ? new(OutcomeCode.Invalid, problem) : null),
        // Whoever pledged did so for this set: what a change of it makes room for could be acknowledged without them.
        ClusterGuards.Leased<SetSyncState>("no standby has sent a detach confirmation", static (_, lease, _) =>
            lease.Pledges is { } pledges ? new(OutcomeCode.RequestConflict, Why.SetIsPledged.Of(pledges[0].Node, lease.Holder)) : null),
        // The names in PostgreSQL were chosen by what the present life of the holder's agent knows: what an earlier one left on its way must not change the
        // set behind its back.
        ClusterGuards.Leased<SetSyncState>("the leader's current agent process sent the command", static (asked, lease, _) =>
            asked.State.FeatureLevel >= FeatureLevels.SynchronousLevel && lease.RenewedBy.Proposer != asked.Id.Proposer
                ? new(OutcomeCode.LeaseRenewed, Why.RestartedSinceSet.Of(lease.Holder, lease.LastRenewalIndex))
                : null),
        ClusterGuards.Leased<SetSyncState>("the leader has reported its data directory", static (asked, lease, c) =>
            c.Leader is not null && (asked.State.Members.GetValueOrDefault(lease.Holder)?.Report.Incarnation ?? Incarnation.None) == Incarnation.None
                ? new(OutcomeCode.NotReady, Why.HoldersDataUnknown.Of(lease.Holder))
                : null),
    ];

    /// <summary>Whether there is a set.</summary>
    public static SyncSetState StateOf(SyncState sync) => sync.Leader is null ? SyncSetState.Off : SyncSetState.On;

    /// <summary>What a primary's order does to the set.</summary>
    internal static SyncSetTrigger TriggerOf(SyncState before, SetSyncState c) =>
        c.Leader is null ? SyncSetTrigger.TurnOff
        : before.Leader is null ? SyncSetTrigger.TurnOn
        : c.Standbys.IsEmpty ? SyncSetTrigger.Empty
        : c.Standbys.Any(member => !before.Standbys.Contains(member)) ? SyncSetTrigger.Add
        : c.Standbys.Length < before.Standbys.Length ? SyncSetTrigger.Drop
        : SyncSetTrigger.Count;

    /// <summary>What would make the arithmetic of an election over this set wrong, or null.</summary>
    private static Grounds? WhyUncountable(SetSyncState c)
    {
        if (c.Leader is null && (c.Standbys.Length > 0 || c.Quorum != 0)) return Why.SetWithoutLeader.Of();
        if (c.Quorum < 0 || c.Quorum > c.Standbys.Length) return Why.QuorumDoesNotFit.Of(c.Quorum, c.Standbys.Length);
        for (int i = 0; i < c.Standbys.Length; i++)
        {
            NodeName node = c.Standbys[i].Node;
            if (node == c.Leader) return Why.LeaderAsStandby.Of(node);
            if (c.Standbys[i].Incarnation == Incarnation.None) return Why.StandbyWithoutData.Of(node);
            if (i > 0 && c.Standbys[i - 1].Node.CompareTo(node) >= 0) return Why.StandbysNotSorted.Of(node);
        }
        return null;
    }
}
