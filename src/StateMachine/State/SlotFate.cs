using System.Text.Json.Serialization;

namespace Patroni.Raft.StateMachine.State;

/// <summary>What became of a slot that does not keep any more what it kept.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<SlotFate>))]
public enum SlotFate
{
    /// <summary>It was dropped: the cluster needs it no more.</summary>
    Dropped,
    /// <summary>PostgreSQL removed its WAL (max_slot_wal_keep_size).</summary>
    Lost,
    /// <summary>For want of space it was moved to the end of the WAL, or, a logical one, dropped.</summary>
    GivenUp,
    /// <summary>
    /// It is a copy that a promoted node goes on with although rows of the system catalogs may be missing for it, or changes that its consumer has.
    /// </summary>
    Unproven,
    /// <summary>A standby cluster was promoted, and creates the slot without the remote slot's position. Needs feature level 8.</summary>
    Restarted,
    /// <summary>A demotion by configuration stopped the primary while the slot had no consumer. Needs feature level 9.</summary>
    Abandoned,
}
