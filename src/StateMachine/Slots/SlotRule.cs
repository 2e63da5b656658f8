namespace Patroni.Raft.StateMachine.Slots;

/// <summary>By which rule a node does what it does about a slot; <see cref="SlotDuty.Reason"/> says it to people.</summary>
public enum SlotRule
{
    /// <summary>Somebody needs it, and it is as it should be.</summary>
    Needed,
    /// <summary>Somebody needs it, and it is not there.</summary>
    Missing,
    /// <summary>Its consumer has come further elsewhere.</summary>
    Position,
    /// <summary>Permanent; its consumer has not come yet to where this copy begins.</summary>
    Unready,
    /// <summary>This node's own name: nobody streams from itself.</summary>
    Own,
    /// <summary>Needed no more.</summary>
    Former,
    /// <summary>Needed no more, and still in use.</summary>
    InUse,
    /// <summary>To be dropped when the cluster is resumed.</summary>
    Paused,
    /// <summary>PostgreSQL removed the WAL that it should have kept.</summary>
    Lost,
    /// <summary>It keeps no WAL.</summary>
    NoPosition,
    /// <summary>Nobody uses it here, and it kept vacuum from removing rows.</summary>
    Xmin,
    /// <summary>Its consumer is away, and it kept vacuum from removing rows.</summary>
    Away,
    /// <summary>Left over from a slot that was made anew.</summary>
    Keeper,
    /// <summary>Nobody uses it, and what it keeps would fill the disk.</summary>
    GivenUp,
    /// <summary>Wanted as a physical slot, and it is a logical one.</summary>
    Kind,
    /// <summary><c>ignore_slots</c> names it.</summary>
    Ignored,
    /// <summary>PostgreSQL copies it to standbys.</summary>
    Server,
    /// <summary>PostgreSQL's copy of the primary's.</summary>
    Copy,
    /// <summary>A copy of the primary's that is moved no more: restart this member, and it is dropped.</summary>
    StaleCopy,
    /// <summary>A copy of the primary's, moved along with it.</summary>
    Followed,
    /// <summary>A copy of the primary's, for which rows of the system catalogs may be missing yet.</summary>
    Unproven,
    /// <summary>To be copied from the primary.</summary>
    Uncopied,
    /// <summary>Waits for a restart of PostgreSQL, which wal_level needs.</summary>
    Restart,
    /// <summary>A member has a slot of that name.</summary>
    Member,
    /// <summary>Its consumer has to begin anew.</summary>
    Ended,
    /// <summary>Not what the section slots asks for: another kind, database or plugin.</summary>
    Other,
    /// <summary>Made without failover: PostgreSQL is told to copy it to standbys.</summary>
    Plain,
    /// <summary>Left over from when this node was the primary.</summary>
    LeftOver,
    /// <summary>In the way of a copy of the primary's.</summary>
    InTheWay,
    /// <summary>Not of this cluster.</summary>
    Unknown,
    /// <summary>An operator has it dropped.</summary>
    Operator,
}
