using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>What moves the cluster's lifecycle.</summary>
public enum ClusterTrigger
{
    /// <summary>A node stands for election.</summary>
    Stand,
    /// <summary>A node does not stand.</summary>
    Decline,
    /// <summary>A node takes its answer back.</summary>
    Withdraw,
    /// <summary>A node that answered was removed, or its data were replaced.</summary>
    DropAnswer,
    /// <summary>An operator names who is to win.</summary>
    NameCandidate,
    /// <summary>The Raft group was formed anew.</summary>
    AskAgain,
    /// <summary>The election found no winner.</summary>
    CloseFruitless,
    /// <summary>The election found a winner.</summary>
    Elect,
    /// <summary>The holder renewed.</summary>
    Renew,
    /// <summary>The holder's PostgreSQL became primary.</summary>
    Promote,
    /// <summary>The first checkpoint is on disk.</summary>
    Checkpoint,
    /// <summary>The holder gave leadership up.</summary>
    Release,
    /// <summary>The lease ran out.</summary>
    Expire,
    /// <summary>An operator removed the cluster.</summary>
    Wipe,
    /// <summary>A synchronous standby finds the holder gone and has disconnected from it.</summary>
    Pledge,
    /// <summary>The holder is there after all.</summary>
    WithdrawPledges,
    /// <summary>The holder can acknowledge nothing any more.</summary>
    Silence,
    /// <summary>The holder's PostgreSQL has stopped, to follow a primary outside of the cluster.</summary>
    FollowRemote,
    /// <summary>The holder's PostgreSQL leads the standby cluster.</summary>
    ReportStandby,
    /// <summary>The cluster follows nobody any more.</summary>
    LeaveRemote,
    /// <summary>Commits wait for a synchronous standby that is not there.</summary>
    Block,
    /// <summary>They go on.</summary>
    Unblock,
    /// <summary>A new major version takes effect.</summary>
    Upgrade,
    /// <summary>The old major version takes effect again.</summary>
    RollBack,
}

/// <summary>The leadership of a cluster that exists (<see cref="InitializationLifecycle"/>) as one table; <c>docs/contributing/lifecycle.md</c> is generated from it.</summary>
public static class ClusterLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<ClusterPhase, ClusterTrigger> Table { get; } = new([
        new(ClusterPhase.Vacant, ClusterTrigger.Stand, ClusterPhase.Vacant, "election.answer", "a member reported its WAL position as a candidate"),
        new(ClusterPhase.Vacant, ClusterTrigger.Decline, ClusterPhase.Vacant, "election.answer", "a member reported why it is not a candidate"),
        new(ClusterPhase.Vacant, ClusterTrigger.Withdraw, ClusterPhase.Vacant, "election.answer", "a member withdrew its response"),
        new(ClusterPhase.Vacant, ClusterTrigger.DropAnswer, ClusterPhase.Vacant, "election.answer", "a response is discarded, because the data that it described is gone"),
        new(ClusterPhase.Vacant, ClusterTrigger.NameCandidate, ClusterPhase.Vacant, "election.candidate", "an operator named a candidate"),
        new(ClusterPhase.Vacant, ClusterTrigger.AskAgain, ClusterPhase.Vacant, "election.again",
            "Raft log entries may have been lost, so all members must respond again"),
        new(ClusterPhase.Vacant, ClusterTrigger.CloseFruitless, ClusterPhase.Vacant, "election.fruitless",
            "no candidate is eligible; the leader election stays open"),
        new(ClusterPhase.Vacant, ClusterTrigger.Elect, ClusterPhase.Elected, "election.won", "the best eligible candidate gets the lease"),
        new(ClusterPhase.Elected, ClusterTrigger.Renew, ClusterPhase.Elected, "lease.renew", "the leader renewed its lease"),
        new(ClusterPhase.Elected, ClusterTrigger.Promote, ClusterPhase.Led, "leader.promoted", "the leader's PostgreSQL is now the primary"),
        new(ClusterPhase.Elected, ClusterTrigger.Release, ClusterPhase.Vacant, "lease.release", "the leader released the lease after PostgreSQL had stopped"),
        new(ClusterPhase.Elected, ClusterTrigger.Expire, ClusterPhase.Vacant, "lease.expire", "the lease was not renewed within ttl"),
        new(ClusterPhase.Led, ClusterTrigger.Renew, ClusterPhase.Led, "lease.renew", "the leader renewed its lease"),
        new(ClusterPhase.Led, ClusterTrigger.Promote, ClusterPhase.Led, "leader.promoted-again",
            "the leader's PostgreSQL was promoted again in the same epoch"),
        new(ClusterPhase.Led, ClusterTrigger.Checkpoint, ClusterPhase.Led, "leader.checkpointed", "pg_rewind can now use this primary as its source"),
        new(ClusterPhase.Led, ClusterTrigger.Release, ClusterPhase.Vacant, "lease.release", "the leader released the lease after PostgreSQL had stopped"),
        new(ClusterPhase.Led, ClusterTrigger.Expire, ClusterPhase.Vacant, "lease.expire", "the lease was not renewed within ttl"),
        new(ClusterPhase.Led, ClusterTrigger.Pledge, ClusterPhase.Led, "pledge.given",
            "a synchronous standby considers the primary down and has disconnected"),
        new(ClusterPhase.Led, ClusterTrigger.WithdrawPledges, ClusterPhase.Led, "pledge.withdrawn", "the primary is no longer considered down"),
        new(ClusterPhase.Led, ClusterTrigger.Silence, ClusterPhase.Vacant, "pledge.complete",
            "enough synchronous standbys have disconnected that the primary cannot acknowledge commits"),
        new(ClusterPhase.Led, ClusterTrigger.Block, ClusterPhase.Led, "sync.blocked",
            "commits are blocked: strict mode is on and no synchronous standby is available"),
        new(ClusterPhase.Led, ClusterTrigger.Unblock, ClusterPhase.Led, "sync.unblocked", "commits are no longer blocked"),
        new(ClusterPhase.Led, ClusterTrigger.FollowRemote, ClusterPhase.Elected, "cluster.follow-remote",
            "the primary has stopped; the cluster is now a standby cluster"),
        new(ClusterPhase.Elected, ClusterTrigger.ReportStandby, ClusterPhase.Led, "leader.follows", "the leader's PostgreSQL runs as the standby leader"),
        new(ClusterPhase.Led, ClusterTrigger.ReportStandby, ClusterPhase.Led, "leader.follows-on", "the remote primary changed its timeline"),
        new(ClusterPhase.Led, ClusterTrigger.LeaveRemote, ClusterPhase.Elected, "cluster.leave-remote",
            "the standby cluster stops following the remote primary; its leader will be promoted"),
        new(ClusterPhase.Led, ClusterTrigger.Upgrade, ClusterPhase.Elected, "upgrade.commit", "the leader will start the new major version on timeline 1"),
        new(ClusterPhase.Vacant, ClusterTrigger.RollBack, ClusterPhase.Vacant, "upgrade.rollback",
            "the old major version is in effect again, and the reserve standby is the candidate"),
        new(ClusterPhase.Vacant, ClusterTrigger.Wipe, ClusterPhase.Uninitialized, "cluster.wipe", "an operator removed the cluster"),
    ], ClusterGuards.All, static (_, asked) => Illegal(asked));

    /// <summary>The refusal of a command that the phase has no move for.</summary>
    internal static Refusal Illegal(Asked asked) =>
        new(OutcomeCode.IllegalTransition, Why.Illegal.Of(asked.Command.Tag, asked.State.Leadership.Phase.ToString().ToLowerInvariant()));
}
