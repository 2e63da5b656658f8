using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>
/// Where the cluster is in its lifecycle. Exactly one case holds at any log index, and each case carries only its own data;
/// the moves between them are the rows of <see cref="Lifecycle.InitializationLifecycle"/> and <see cref="Lifecycle.ClusterLifecycle"/>.
/// </summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "phase")]
[JsonDerivedType(typeof(Uninitialized), "uninitialized")]
[JsonDerivedType(typeof(Initializing), "initializing")]
[JsonDerivedType(typeof(Vacant), "vacant")]
[JsonDerivedType(typeof(Elected), "elected")]
[JsonDerivedType(typeof(Led), "led")]
public abstract record Leadership
{
    /// <summary>The lifecycle state of this case.</summary>
    [JsonIgnore] public abstract ClusterPhase Phase { get; }

    /// <summary>The lease, when somebody holds leadership.</summary>
    [JsonIgnore] public virtual LeaderLease? HeldLease => null;
}

/// <summary>No PostgreSQL cluster exists yet and nobody creates one.</summary>
public sealed record Uninitialized : Leadership
{
    /// <inheritdoc/>
    [JsonIgnore] public override ClusterPhase Phase => ClusterPhase.Uninitialized;
}

/// <summary>One node holds the claim to create (or to adopt) the PostgreSQL cluster.</summary>
/// <param name="Claim">The claim.</param>
public sealed record Initializing(InitializationClaim Claim) : Leadership
{
    /// <inheritdoc/>
    [JsonIgnore] public override ClusterPhase Phase => ClusterPhase.Initializing;
}

/// <summary>The cluster has no leader; an election is open.</summary>
/// <param name="Vacancy">The election.</param>
public sealed record Vacant(Vacancy Vacancy) : Leadership
{
    /// <inheritdoc/>
    [JsonIgnore] public override ClusterPhase Phase => ClusterPhase.Vacant;
}

/// <summary>A node holds leadership and has not yet shown that its PostgreSQL is the primary.</summary>
/// <param name="Lease">The lease.</param>
public sealed record Elected(LeaderLease Lease) : Leadership
{
    /// <inheritdoc/>
    [JsonIgnore] public override ClusterPhase Phase => ClusterPhase.Elected;
    /// <inheritdoc/>
    [JsonIgnore] public override LeaderLease? HeldLease => Lease;
}

/// <summary>A node holds leadership and its PostgreSQL is the primary (or the standby leader).</summary>
/// <param name="Lease">The lease.</param>
/// <param name="Promotion">What the holder reported when it became primary.</param>
/// <param name="Checkpointed">Whether the first checkpoint after the promotion is on disk; before it pg_rewind does not see the new timeline.</param>
public sealed record Led(LeaderLease Lease, Promotion Promotion, bool Checkpointed) : Leadership
{
    /// <summary>Since when commits wait for want of a synchronous standby (<see cref="Commands.ReportBlocked"/>), Unix milliseconds; null when they do not.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] public long? BlockedSinceUnixMs { get; init; }
    /// <inheritdoc/>
    [JsonIgnore] public override ClusterPhase Phase => ClusterPhase.Led;
    /// <inheritdoc/>
    [JsonIgnore] public override LeaderLease? HeldLease => Lease;
}

/// <summary>States of the cluster lifecycle.</summary>
public enum ClusterPhase
{
    /// <summary>No PostgreSQL cluster exists yet.</summary>
    Uninitialized,
    /// <summary>A node creates or adopts the PostgreSQL cluster.</summary>
    Initializing,
    /// <summary>No leader; an election is open.</summary>
    Vacant,
    /// <summary>A leader is chosen and not yet promoted.</summary>
    Elected,
    /// <summary>A leader is promoted.</summary>
    Led,
}

/// <summary>The claim to initialize; it expires like a lease.</summary>
/// <param name="Node">Who claims.</param>
/// <param name="ClaimIndex">Log index of the claim; its identity.</param>
/// <param name="LastRenewalIndex">Log index of the claim's last renewal.</param>
/// <param name="TtlMs">Milliseconds without renewal after which the Raft leader may expire it.</param>
public sealed record InitializationClaim(NodeName Node, long ClaimIndex, long LastRenewalIndex, long TtlMs);

/// <summary>The lease on leadership of PostgreSQL.</summary>
/// <param name="Holder">Who holds it.</param>
/// <param name="Epoch">Fencing token of this leadership.</param>
/// <param name="TtlMs">The ttl in force, in milliseconds: the one recorded when the lease was acquired or last renewed.</param>
/// <param name="LastRenewalIndex">Log index of the acquisition or the last renewal.</param>
/// <param name="RenewedBy">The proposal of the last renewal; the holder finds its clock capture by it. The acquisition leaves the id of the winner's stand (or
/// of the completion) here.</param>
/// <param name="OwnRenewal">Whether the holder renewed since it acquired; before, it must not become writable.</param>
/// <param name="Unbounded">Whether the lease needs no renewals, in a pause or a stopped cluster.</param>
/// <param name="KnownLsn">How far the cluster's WAL is known to go, whoever wrote it: the primary's write position at its last renewal. Until the holder is
/// promoted: the end of its WAL or the former primary's write position, whichever is further.</param>
/// <param name="Slots">Positions of replication slots at the last renewal, sorted by name.</param>
/// <param name="Barred">Nodes whose promotion or start failed in the vacancies before this leadership; forgotten once it is promoted.</param>
public sealed record LeaderLease(
    NodeName Holder,
    Epoch Epoch,
    long TtlMs,
    long LastRenewalIndex,
    CommandId RenewedBy,
    bool OwnRenewal,
    bool Unbounded,
    [property: JsonPropertyName("last_lsn")] Lsn KnownLsn,
    ImmutableArray<SlotPosition> Slots,
    ImmutableSortedSet<NodeName> Barred)
{
    /// <summary>How long the holder of a parked lease has to return after <c>start-cluster</c>. Its host may still be booting.</summary>
    public const long ReturnMs = 60_000;

    /// <summary>When the acquisition or the last renewal was proposed: the proposer's wall clock in Unix milliseconds, only ever shown.</summary>
    public long RenewedUnixMs { get; init; }

    /// <summary>
    /// Whether the lease is <see cref="Unbounded"/> only to keep the leader of a stopped cluster. Its holder relies on it
    /// for no longer than the ttl, so it can expire without an operator after <c>start-cluster</c>.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsParked { get; init; }

    /// <summary>Null if the primary served clients at the last renewal, and below feature level 11.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public PrimaryOutage? Outage { get; init; }

    /// <summary>
    /// The synchronous standbys that have disconnected because they find the holder gone, in the order in which they said so. Null when there is none, and
    /// left out of snapshots then, which programs of lower feature levels read.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<SyncMember>? Pledges { get; init; }

    /// <summary>Log index at which pledges were withdrawn last; 0 when none were. Left out of snapshots then, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long WithdrawnIndex { get; init; }

    /// <summary>
    /// The lease that may still run at another node, because the election did not wait for its end; null when none does. Left out of snapshots then, as above.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RunningLease? Former { get; init; }

    /// <summary>
    /// The timeline of a winner that lacks the last recorded promotion, until its own promotion is recorded. Null otherwise, and left out of snapshots then.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public TimelineId? SupersedingTimeline { get; init; }

    /// <summary>
    /// The WAL that the winner's promotion must keep, until that promotion is recorded. Never set below feature level
    /// 10.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ElectedWal? ElectedWal { get; init; }

    /// <summary>Log index of the last sign of life of the holder: pledges that name an earlier one do not count.</summary>
    [JsonIgnore] public long LastSignIndex => Math.Max(LastRenewalIndex, WithdrawnIndex);
}

/// <summary>The past of a primary that serves no clients while its agent renews the lease. Only displays use it.</summary>
/// <param name="ServedUnixMs">When the primary is last known to have served.</param>
/// <param name="PositionUnixMs">When it last renewed the lease while it served. Its later WAL may be unknown.</param>
public sealed record PrimaryOutage(long ServedUnixMs, long PositionUnixMs);

/// <summary>A lease that ended in the log and may still run at its holder.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="LastRenewalIndex">Log index of its last renewal.</param>
/// <param name="TtlMs">For how long it runs from then on at most, in milliseconds.</param>
public sealed record RunningLease(Epoch Epoch, long LastRenewalIndex, long TtlMs);

/// <summary>A replication slot's position.</summary>
/// <param name="Name">Slot name.</param>
/// <param name="Position">restart_lsn or confirmed_flush_lsn.</param>
public sealed record SlotPosition(string Name, Lsn Position);

/// <summary>One promotion, as recorded for ever in the lineage.</summary>
/// <param name="Node">Who was promoted.</param>
/// <param name="Epoch">Under which leadership.</param>
/// <param name="Timeline">The timeline it writes.</param>
/// <param name="ParentTimeline">The timeline it came from; unknown (0) for a cluster just created or adopted.</param>
/// <param name="ForkLsn">Where the timeline branched off its parent; 0/0 for a cluster just created or adopted.</param>
/// <param name="Index">Log index of the record.</param>
public sealed record Promotion(NodeName Node, Epoch Epoch, TimelineId Timeline, TimelineId ParentTimeline, Lsn ForkLsn, long Index);
