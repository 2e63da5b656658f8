using Patroni.Raft.StateMachine.Codecs;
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
}

/// <summary>The leadership of a cluster that exists (<see cref="InitializationLifecycle"/>) as one table; <c>docs/lifecycle.md</c> is generated from it.</summary>
public static class ClusterLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<ClusterPhase, ClusterTrigger> Table { get; } = new([
        new(ClusterPhase.Vacant, ClusterTrigger.Stand, ClusterPhase.Vacant, "election.answer", "a node told what it has"),
        new(ClusterPhase.Vacant, ClusterTrigger.Decline, ClusterPhase.Vacant, "election.answer", "a node told why it does not stand"),
        new(ClusterPhase.Vacant, ClusterTrigger.Withdraw, ClusterPhase.Vacant, "election.answer", "what a node told does not hold any more"),
        new(ClusterPhase.Vacant, ClusterTrigger.DropAnswer, ClusterPhase.Vacant, "election.answer", "what was told of data that are gone counts for nothing"),
        new(ClusterPhase.Vacant, ClusterTrigger.NameCandidate, ClusterPhase.Vacant, "election.candidate", "an operator wants a certain node to lead"),
        new(ClusterPhase.Vacant, ClusterTrigger.AskAgain, ClusterPhase.Vacant, "election.again",
            "entries that are lost may have changed what nodes have: everybody is asked anew"),
        new(ClusterPhase.Vacant, ClusterTrigger.CloseFruitless, ClusterPhase.Vacant, "election.fruitless",
            "nobody who answered may lead; the round stays open"),
        new(ClusterPhase.Vacant, ClusterTrigger.Elect, ClusterPhase.Elected, "election.won", "the best eligible candidate holds the lease"),
        new(ClusterPhase.Elected, ClusterTrigger.Renew, ClusterPhase.Elected, "lease.renew", "the holder keeps its lease"),
        new(ClusterPhase.Elected, ClusterTrigger.Promote, ClusterPhase.Led, "leader.promoted", "the holder's PostgreSQL is the primary"),
        new(ClusterPhase.Elected, ClusterTrigger.Release, ClusterPhase.Vacant, "lease.release", "the holder gave leadership up after a verified stop"),
        new(ClusterPhase.Elected, ClusterTrigger.Expire, ClusterPhase.Vacant, "lease.expire", "the lease was not renewed for its ttl"),
        new(ClusterPhase.Led, ClusterTrigger.Renew, ClusterPhase.Led, "lease.renew", "the holder keeps its lease"),
        new(ClusterPhase.Led, ClusterTrigger.Promote, ClusterPhase.Led, "leader.promoted-again",
            "the holder's PostgreSQL was promoted once more under the same epoch"),
        new(ClusterPhase.Led, ClusterTrigger.Checkpoint, ClusterPhase.Led, "leader.checkpointed", "pg_rewind may use this primary from now on"),
        new(ClusterPhase.Led, ClusterTrigger.Release, ClusterPhase.Vacant, "lease.release", "the holder gave leadership up after a verified stop"),
        new(ClusterPhase.Led, ClusterTrigger.Expire, ClusterPhase.Vacant, "lease.expire", "the lease was not renewed for its ttl"),
        new(ClusterPhase.Led, ClusterTrigger.Pledge, ClusterPhase.Led, "pledge.given",
            "a synchronous standby finds the primary gone and has disconnected from it"),
        new(ClusterPhase.Led, ClusterTrigger.WithdrawPledges, ClusterPhase.Led, "pledge.withdrawn", "the primary is there after all"),
        new(ClusterPhase.Led, ClusterTrigger.Silence, ClusterPhase.Vacant, "pledge.complete",
            "so many synchronous standbys have disconnected that the primary can acknowledge nothing any more"),
        new(ClusterPhase.Led, ClusterTrigger.Block, ClusterPhase.Led, "sync.blocked",
            "nobody can write: no synchronous standby is there, and strict mode forbids to go on without"),
        new(ClusterPhase.Led, ClusterTrigger.Unblock, ClusterPhase.Led, "sync.unblocked", "commits go on"),
        new(ClusterPhase.Led, ClusterTrigger.FollowRemote, ClusterPhase.Elected, "cluster.follow-remote",
            "the primary has stopped; the cluster follows one outside of it from now on"),
        new(ClusterPhase.Elected, ClusterTrigger.ReportStandby, ClusterPhase.Led, "leader.follows", "the holder's PostgreSQL leads the standby cluster"),
        new(ClusterPhase.Led, ClusterTrigger.ReportStandby, ClusterPhase.Led, "leader.follows-on", "the remote primary has another timeline"),
        new(ClusterPhase.Led, ClusterTrigger.LeaveRemote, ClusterPhase.Elected, "cluster.leave-remote",
            "the standby cluster follows nobody any more; its leader is to be promoted"),
        new(ClusterPhase.Vacant, ClusterTrigger.Wipe, ClusterPhase.Uninitialized, "cluster.wipe", "an operator removed the cluster"),
    ], ClusterGuards.All, static (_, asked) => Illegal(asked));

    /// <summary>The refusal of a command that the phase has no move for.</summary>
    internal static Refusal Illegal(Asked asked) =>
        new(OutcomeCode.IllegalTransition, Why.Illegal.Of(CommandCodec.TagOf(asked.Command), asked.State.Leadership.Phase.ToString().ToLowerInvariant()));
}
