using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Effects;

/// <summary>A long action.</summary>
public abstract record NodeAction
{
    /// <summary>Whether an operator's request is no longer asked for once this has begun.</summary>
    public bool Fulfils(NodeRequest request) =>
        (request, this) is (NodeRequest.Restart, RestartAction) or (NodeRequest.Reinitialize, RemoveDataAction or CloneAction);

    /// <summary>The time limits, which the core sets when the action begins.</summary>
    public ActionLimits Limits { get; init; } = ActionLimits.None;
    /// <summary>Its kind.</summary>
    public abstract ActionKind Kind { get; }
    /// <summary>Whether it may make the instance writable, so that the fence must be armed before it.</summary>
    public virtual bool MayMakeWritable => false;
    /// <summary>The leader whose data it copies; null when it copies none, or a replica's.</summary>
    public virtual NodeName? CopiedLeader => null;

    /// <summary>Whether it replaces or removes the files of the data directory.</summary>
    public bool ExchangesData =>
        this is RestartAction { TakesRestored: true } or CloneAction or RestoreAction or RewindAction or RemoveDataAction;
}

/// <summary>Create a database cluster in the empty directory, with users, and stop it again.</summary>
public sealed record InitializeAction : NodeAction
{
    /// <summary>The first configuration, when the cluster is to follow a primary outside of it: then its data are copied from there.</summary>
    public DynamicConfiguration? StandbyOf { get; init; }

    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.Initialize;
}

/// <summary>Start writable under an epoch.</summary>
/// <param name="Epoch">The leadership that permits it.</param>
public sealed record StartPrimaryAction(Epoch Epoch) : NodeAction
{
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.StartPrimary;
    /// <inheritdoc/>
    public override bool MayMakeWritable => true;
}

/// <summary>Start as a standby.</summary>
/// <param name="Upstream">Where to stream from: a member, or <see cref="RemotePrimary.Name"/>; null for nowhere.</param>
public sealed record StartStandbyAction(NodeName? Upstream) : NodeAction
{
    /// <summary>What is marked first; null where nothing is received.</summary>
    public FollowMark? Mark { get; init; }
    /// <summary>Whether the start is refused if there are unlogged tables, which PostgreSQL empties when it starts as a standby.</summary>
    public bool KeepsUnloggedTables { get; init; }
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.StartStandby;
}

/// <summary>Write the mark, then promote.</summary>
/// <param name="Epoch">The leadership that permits it.</param>
public sealed record PromoteAction(Epoch Epoch) : NodeAction
{
    /// <summary>The timeline of a standby that is not open for SQL; null when PostgreSQL reported its timeline.</summary>
    public TimelineId? From { get; init; }
    /// <summary>The synchronous standby names that a standby without SQL must get first; null if it keeps its names.</summary>
    public SyncNames? Names { get; init; }
    /// <summary>The timelines whose numbers the promotion must skip; null if the next number is free.</summary>
    public SkippedTimelines? Skips { get; init; }
    /// <summary>The standby's last segment, if another member may have archived it as a partial file; otherwise null.</summary>
    public string? ArchivedPartial { get; init; }
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.Promote;
    /// <inheritdoc/>
    public override bool MayMakeWritable => true;
}

/// <summary>Point the running standby elsewhere.</summary>
/// <param name="Upstream">The new upstream.</param>
public sealed record FollowAction(NodeName? Upstream) : NodeAction
{
    /// <summary>What is marked first; null where nothing is received.</summary>
    public FollowMark? Mark { get; init; }
    /// <summary>Whether it goes on as it is, and only waits no more before it applies a commit.</summary>
    public bool EndsDelay { get; init; }
    /// <summary>Whether open transactions are ended first. A replay that waits for one starts no WAL receiver.</summary>
    public bool EndsTransactions { get; init; }
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.Follow;
}

/// <summary>Stop cleanly; a stop that reaches its limit becomes a fence.</summary>
/// <param name="ForHandover">Whether a standby waits for the last WAL: checkpoint first, so that the stop is short.</param>
public sealed record StopAction(bool ForHandover) : NodeAction
{
    /// <summary>
    /// Whether the cluster follows another one afterwards: then all of its WAL is archived, whoever has it already, and however long that takes.
    /// </summary>
    public bool IsDemotion { get; init; }

    /// <summary>Whether the stop fails unless the consumers of the permanent logical slots have confirmed all changes.</summary>
    public bool AwaitsConsumers { get; init; }

    /// <summary>Whether the major version changes afterwards. The stop then fails unless all WAL is archived.</summary>
    public bool IsForUpgrade { get; init; }

    /// <summary>Whether poolers hold the clients, so that nothing may delay the stop.</summary>
    public bool IsPrepared { get; init; }

    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.Stop;
}

/// <summary>Restart in the same role.</summary>
/// <param name="AsPrimaryUnder">The epoch when it restarts writable; null for a standby.</param>
/// <param name="Upstream">The standby's upstream.</param>
public sealed record RestartAction(Epoch? AsPrimaryUnder, NodeName? Upstream) : NodeAction
{
    /// <summary>How long the start may take, in milliseconds; null for <c>primary_start_timeout</c>.</summary>
    public long? TimeoutMs { get; init; }
    /// <summary>Whether the primary comes back with the data that were restored beside its own.</summary>
    public bool TakesRestored { get; init; }
    /// <summary>Whether the standby comes back without its <c>restore_command</c>.</summary>
    public bool WithoutArchive { get; init; }
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.Restart;
    /// <inheritdoc/>
    public override bool MayMakeWritable => AsPrimaryUnder is not null;
}

/// <summary>Rewind to the leader's lineage.</summary>
/// <param name="Leader">The leader.</param>
/// <param name="Permit">The permission to rewind.</param>
public sealed record RewindAction(NodeName Leader, DataPermit Permit) : NodeAction
{
    /// <inheritdoc/>
    public override NodeName? CopiedLeader => Leader == RemotePrimary.Name ? null : Leader;
    /// <summary>What is marked when it is done.</summary>
    public FollowMark? Mark { get; init; }
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.Rewind;
}

/// <summary>Clone.</summary>
/// <param name="Source">From whom.</param>
public sealed record CloneAction(NodeName Source) : NodeAction
{
    /// <inheritdoc/>
    public override NodeName? CopiedLeader => FromReplica || RemotePrimary.Is(Source) ? null : Source;
    /// <summary>What is marked when it is done.</summary>
    public FollowMark? Mark { get; init; }
    /// <summary>Whether the source is itself a replica, whose WAL is only as well known as its own mark says.</summary>
    public bool FromReplica { get; init; }
    /// <summary>
    /// The permission to replace the data that are there, by a method that keeps what it can use or by one that removes them; null for an empty directory.
    /// Nothing is replaced before the source answered.
    /// </summary>
    public DataPermit? OverData { get; init; }
    /// <summary>Whether it is a base backup whatever <c>create_replica_methods</c> says: an operator wants the leader's own data.</summary>
    public bool BaseBackupOnly { get; init; }
    /// <summary>The member on which this member's slot must exist before the copy begins; null if it uses no slot.</summary>
    public NodeName? SlotHolder { get; init; }
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.Clone;
}

/// <summary>Clone from a backup, without anybody to copy from.</summary>
public sealed record RestoreAction : NodeAction
{
    /// <summary>The permission to replace the leftovers of an earlier attempt; null for an empty directory.</summary>
    public DataPermit? OverData { get; init; }

    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.Clone;
}

/// <summary>Clear the data directory.</summary>
/// <param name="Permit">The permission, which says whether the directory is emptied or set aside.</param>
public sealed record RemoveDataAction(DataPermit Permit) : NodeAction
{
    /// <summary>Whether it holds a failed bootstrap, which is renamed for inspection rather than deleted.</summary>
    public bool KeepCopy { get; init; }

    /// <summary>Whose data replace it: nothing is removed before that member's PostgreSQL answered. Null when nobody's do.</summary>
    public NodeName? ReplacedBy { get; init; }
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.RemoveData;
}

/// <summary>Give data that went back in time a new incarnation, so that the synchronous set no longer names it. PostgreSQL may keep running.</summary>
public sealed record RenewIncarnationAction : NodeAction
{
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.RenewIncarnation;
}

/// <summary>Restart a standby with copies of logical slots that its primary has.</summary>
/// <param name="Leader">The primary.</param>
/// <param name="Names">The slots.</param>
/// <param name="Upstream">The member that the standby streams from.</param>
public sealed record CopySlotsAction(NodeName Leader, ImmutableArray<string> Names, NodeName Upstream) : NodeAction
{
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.CopySlots;
}

/// <summary>A job of a major upgrade that needs PostgreSQL stopped.</summary>
/// <param name="Order">The job.</param>
public sealed record UpgradeAction(UpgradeOrder Order) : NodeAction
{
    /// <inheritdoc/>
    public override ActionKind Kind => Order.Job == UpgradeJob.Convert ? ActionKind.Upgrade : ActionKind.ChangeVersion;

    /// <summary>pg_upgrade starts servers of its own. No client can reach them, but the guard must end them with the lease.</summary>
    public override bool MayMakeWritable => Order.Job == UpgradeJob.Convert;
}

/// <summary>How an action ended.</summary>
/// <param name="Kind">Which.</param>
/// <param name="Succeeded">Whether it did what it should.</param>
/// <param name="Reason">Why not.</param>
/// <param name="EndedMs">When, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="Context">The leadership or claim under which it ran: the epoch's text, or the claim's index; empty otherwise.</param>
public sealed record ActionResult(ActionKind Kind, bool Succeeded, string Reason, long EndedMs, string Context)
{
    /// <summary>Whether a rewind failed only because of a time limit, which says nothing against the data.</summary>
    public bool TimedOut { get; init; }

    /// <summary>Whether pg_rewind was not run, because it cannot work with the format of this member's data.</summary>
    public bool IsUnavailable { get; init; }
}
