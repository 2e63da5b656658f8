using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>Whom the cluster follows outside of it.</summary>
public enum FollowingState
{
    /// <summary>Nobody: it has a primary of its own.</summary>
    Nobody,
    /// <summary>Nobody yet: its own primary is to stop first.</summary>
    Demoting,
    /// <summary>A remote primary.</summary>
    Remote,
}

/// <summary>What changes it.</summary>
public enum FollowingTrigger
{
    /// <summary>The configuration asks for a remote primary.</summary>
    Ask,
    /// <summary>No primary of the cluster is left that could write.</summary>
    Begin,
    /// <summary>The configuration asks for none any more.</summary>
    Leave,
    /// <summary>An operator removed the cluster.</summary>
    Wipe,
}

/// <summary>
/// The lifecycle of a standby cluster as one table. Nothing is refused here: what the configuration asks for was accepted with it, and
/// <see cref="ClusterGuards"/> judge the primary's word that it has stopped.
/// </summary>
public static class FollowingLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<FollowingState, FollowingTrigger> Table { get; } = new(
        [
            new(FollowingState.Nobody, FollowingTrigger.Ask, FollowingState.Demoting, "cluster.ask-remote",
                "the configuration names a remote primary; the local primary accepts writes until it stops"),
            new(FollowingState.Nobody, FollowingTrigger.Begin, FollowingState.Remote, "cluster.follow-remote",
                "the cluster was initialized as a standby cluster"),
            new(FollowingState.Demoting, FollowingTrigger.Begin, FollowingState.Remote, "cluster.follow-remote", "the local primary has stopped"),
            new(FollowingState.Demoting, FollowingTrigger.Leave, FollowingState.Nobody, "cluster.leave-remote",
                "the configuration was changed back before the primary had stopped"),
            new(FollowingState.Remote, FollowingTrigger.Leave, FollowingState.Nobody, "cluster.leave-remote",
                "the configuration no longer names a remote primary; the leader will be promoted"),
            new(FollowingState.Demoting, FollowingTrigger.Wipe, FollowingState.Nobody, "cluster.wipe", "an operator removed the cluster"),
            new(FollowingState.Remote, FollowingTrigger.Wipe, FollowingState.Nobody, "cluster.wipe", "an operator removed the cluster"),
        ],
        new Dictionary<FollowingTrigger, ImmutableArray<Guard>>(),
        static (_, asked) => ClusterLifecycle.Illegal(asked));

    /// <summary>The state that it is in.</summary>
    public static FollowingState StateOf(Following? following) => following switch
    {
        null => FollowingState.Nobody,
        { HasBegun: false } => FollowingState.Demoting,
        _ => FollowingState.Remote,
    };
}
