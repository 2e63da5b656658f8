namespace Patroni.Raft.Simulation;

/// <summary>A mistake of an operator, or a fault of one node's environment, that lasts until it is repaired.</summary>
internal enum Mishap
{
    None,
    // The node's configuration file gives it a wrong identity.
    NameTaken,
    KindChanged,
    Renamed,
    SlotTaken,
    NameUnusable,
    // The data directory.
    ForeignData,
    DataUnreadable,
    DirectoryTaken,
    // PostgreSQL.
    LoginRefused,
    LowLimits,
    ApplyDelay,
    LongRecovery,
    // Streaming replication.
    WalRemoved,
    RemoteWalRemoved,
    RemoteSlotInUse,
    RemoteReplaced,
    // The bootstrap.
    BadDynamicFile,
    DirectoryUnowned,
    NoWatchdog,
    SlowInitdb,
    /// <summary>The other nodes have formed a new Raft group without this node.</summary>
    Superseded,
}

internal static class Mishaps
{
    public static bool IsWrongIdentity(this Mishap mishap) => mishap is >= Mishap.NameTaken and <= Mishap.NameUnusable;

    public static bool EndsAgent(this Mishap mishap) => mishap.IsWrongIdentity() || mishap == Mishap.ForeignData;

    public static bool StopsStreaming(this Mishap mishap) => mishap is >= Mishap.WalRemoved and <= Mishap.RemoteReplaced;
}
