namespace Patroni.Raft.StateMachine.Values;

/// <summary>One row of pg_replication_slots; temporary slots are none of them.</summary>
/// <param name="Name">Its name.</param>
/// <param name="IsPhysical">Whether it is a physical slot.</param>
/// <param name="Plugin">Output plugin of a logical slot.</param>
/// <param name="Database">Database of a logical slot.</param>
/// <param name="Active">Whether somebody streams from it.</param>
/// <param name="RestartLsn">From where on it keeps WAL; null when it keeps none.</param>
/// <param name="ConfirmedFlushLsn">Up to where the consumer of a logical slot confirmed.</param>
/// <param name="WalStatus">reserved, extended, unreserved or lost; null before version 13.</param>
public sealed record ReplicationSlot(
    string Name, bool IsPhysical, string? Plugin, string? Database, bool Active, Lsn? RestartLsn, Lsn? ConfirmedFlushLsn, string? WalStatus)
{
    /// <summary>The oldest transaction whose rows vacuum keeps for its consumer; null when none.</summary>
    public uint? Xmin { get; init; }
    /// <summary>The same for the system catalogs.</summary>
    public uint? CatalogXmin { get; init; }
    /// <summary>Bytes of WAL that may still be written before it is given up (max_slot_wal_keep_size); null without a limit.</summary>
    public long? SafeWalBytes { get; init; }
    /// <summary>Since when nobody uses it, Unix milliseconds; null while somebody does, and before version 17.</summary>
    public long? InactiveSinceUnixMs { get; init; }
    /// <summary>Whether PostgreSQL itself copies it to standbys (version 17).</summary>
    public bool IsFailover { get; init; }
    /// <summary>Whether it is such a copy.</summary>
    public bool IsSynced { get; init; }
    /// <summary>Why it can never be used again; null while it can, and before version 17.</summary>
    public string? InvalidationReason { get; init; }

    /// <summary>Whether PostgreSQL removed WAL that it should have kept (max_slot_wal_keep_size), and nobody uses it.</summary>
    public bool IsLost => WalStatus == "lost" && !Active;

    /// <summary>From where on PostgreSQL keeps WAL for it; null when it keeps none. One that was invalidated may have a position still.</summary>
    public Lsn? KeptFrom => WalStatus == "lost" || InvalidationReason is not null ? null : RestartLsn;

    /// <summary>Whether it keeps vacuum from removing rows.</summary>
    public bool HoldsVacuum => Xmin is not null || CatalogXmin is not null;

    /// <summary>Where its consumer is: what a logical one confirmed, what a physical one has received.</summary>
    public Lsn? Position => IsPhysical ? RestartLsn : ConfirmedFlushLsn;
}
