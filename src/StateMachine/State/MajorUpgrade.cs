using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>The latest committed major upgrade. It stays after its end, because it tells absent and new members which version to run.</summary>
/// <param name="Id">The operation that committed it.</param>
/// <param name="From">The old major version.</param>
/// <param name="To">The new major version.</param>
/// <param name="OldSystem">The system identifier before the upgrade.</param>
/// <param name="NewSystem">The system identifier after the upgrade.</param>
/// <param name="Shutdown">The old primary's shutdown checkpoint.</param>
/// <param name="NewCheckpoint">The checkpoint with which the new primary starts.</param>
/// <param name="Proven">The standbys that have replayed <paramref name="Shutdown"/> and have the manifest, sorted by name.</param>
/// <param name="Reserve">The standby that keeps the old version until the upgrade is finished, or null.</param>
/// <param name="BinDir">The new programs, if the operator named their directory.</param>
/// <param name="UndoJson">The patch that takes back the translation of the dynamic configuration.</param>
public sealed record MajorUpgrade(
    long Id, int From, int To, ulong OldSystem, ulong NewSystem, WalPosition Shutdown, Lsn NewCheckpoint,
    ImmutableArray<SyncMember> Proven, NodeName? Reserve, string? BinDir, string UndoJson)
{
    /// <summary>When it was committed, in Unix milliseconds.</summary>
    public long UnixMs { get; init; }

    /// <summary>Whether the cluster has returned to the old version.</summary>
    public bool IsRolledBack { get; init; }

    /// <summary>Whether an operator has given up the data of the version that is not in effect.</summary>
    public bool IsFinished { get; init; }

    /// <summary>The promotions of the old version, as long as a rollback is possible.</summary>
    public ImmutableArray<Promotion> OldLineage { get; init; } = [];

    /// <summary>The timeline history of the old version, as long as a rollback is possible.</summary>
    public ImmutableArray<HistoryEntry> OldHistory { get; init; } = [];

    /// <summary>The major version in effect.</summary>
    [JsonIgnore] public int Major => IsRolledBack ? From : To;

    /// <summary>The system identifier that is not in effect. Data that has it never leads.</summary>
    [JsonIgnore] public ulong OtherSystem => IsRolledBack ? NewSystem : OldSystem;

    /// <summary>What the operator has to do while the upgrade is not finished.</summary>
    [JsonIgnore]
    public string NextStep => IsRolledBack
        ? $"the upgrade to PostgreSQL {To} was rolled back; run 'patroni-raft upgrade finish', which deletes the data of that version"
        : $"the upgrade from PostgreSQL {From} to {To} is not finished; run 'patroni-raft upgrade finish'"
            + (Reserve is { } reserve ? $", or 'upgrade rollback' to promote the reserve {reserve}" : "");

    /// <summary>The member that is being kept for a rollback, or null.</summary>
    [JsonIgnore] public NodeName? KeptReserve => IsRolledBack || IsFinished ? null : Reserve;
}

/// <summary>The cluster moved to a new major version.</summary>
/// <param name="From">The old version.</param>
/// <param name="To">The new version.</param>
/// <param name="SystemIdentifier">The new system identifier.</param>
/// <param name="Reserve">The reserve standby, or null.</param>
public sealed record UpgradeCommitted(int From, int To, ulong SystemIdentifier, NodeName? Reserve) : ClusterEvent;

/// <summary>The cluster returned to the major version that it had before an upgrade.</summary>
/// <param name="Major">That version.</param>
/// <param name="Reserve">The member whose data the cluster continues with.</param>
/// <param name="UpgradedUnixMs">The time of the upgrade. Later writes are lost.</param>
public sealed record UpgradeRolledBack(int Major, NodeName Reserve, long UpgradedUnixMs) : ClusterEvent;

/// <summary>An operator gave up the data of the version that is not in effect.</summary>
/// <param name="Major">The version in effect.</param>
public sealed record UpgradeFinished(int Major) : ClusterEvent;
