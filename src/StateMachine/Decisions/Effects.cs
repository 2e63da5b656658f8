using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>Something to be done, as data.</summary>
public abstract record Effect;

/// <summary>Propose a command to the log; a release of leadership is not proposed in this way.</summary>
/// <param name="Command">The command.</param>
public sealed record Propose(Command Command) : Effect
{
    /// <summary>The command.</summary>
    public Command Command { get; } = Command is ReleaseLeader
        ? throw new ArgumentException("A release is proposed with a proof only.", nameof(Command))
        : Command;
}

/// <summary>
/// Give leadership away. Another node may be promoted as soon as it is accepted: whoever carries it out proves first that no process of the instance is left
/// at that moment, and without the proof it is not sent. The view that it was decided from may be older than what was started since.
/// </summary>
/// <param name="Command">The release.</param>
public sealed record GiveAway(ReleaseLeader Command) : Effect;

/// <summary>
/// Propose to complete an initialization beside an instance that runs. It may be accepted, and the lease that it grants expire, without this node hearing of
/// either: before it is sent everybody who fences knows until when the instance may write (<see cref="LeaseKeeper.Adopt"/>), or it is not sent.
/// </summary>
/// <param name="Completion">The command.</param>
/// <param name="Claim">The claim as an epoch, see <see cref="LeaseKeeper.EpochOf"/>.</param>
/// <param name="TtlMs">The ttl of the lease that it grants, in milliseconds.</param>
public sealed record ProposeAdoption(CompleteInitialization Completion, Epoch Claim, long TtlMs) : Effect;

/// <summary>Kill every process of the instance, now and verified.</summary>
public sealed record Fence : Effect
{
    /// <summary>Why the start under way is given up with it, so that the fence counts as its failure; null when none is.</summary>
    public string? GivesUpStart { get; init; }
}

/// <summary>Answer the operator's request: it is not done.</summary>
/// <param name="Reason">Why.</param>
public sealed record RefuseRequest(string Reason) : Effect;

/// <summary>Cancel the running action.</summary>
public sealed record CancelAction : Effect;

/// <summary>End the agent.</summary>
/// <param name="IsError">Whether it is a refusal (exit code not 0).</param>
public sealed record EndAgent(bool IsError) : Effect;

/// <summary>Ask the primary for a checkpoint, beside everything else.</summary>
public sealed record RequestCheckpoint : Effect;

/// <summary>Turn a smart shutdown into a fast one. A fast shutdown that is under way continues unchanged.</summary>
public sealed record RequestFastShutdown : Effect;

/// <summary>
/// Ask the primary outside of the cluster for its timeline and history, beside everything else; <see cref="NodeView.Remote"/> has the answer.
/// </summary>
public sealed record LookAtRemote : Effect;

/// <summary>
/// Set for whom PostgreSQL lets commits wait, beside everything else; it is told by <see cref="NamesSet"/> how that ended. It succeeded only when every
/// process of PostgreSQL has the names.
/// </summary>
/// <param name="Names">The names; null for what the user configured.</param>
public sealed record SetNames(SyncNames? Names) : Effect;

/// <summary>The cluster's history has what the guard did: its report need not be kept any longer.</summary>
/// <param name="Report">The report.</param>
public sealed record ForgetFence(FenceFacts Report) : Effect;

/// <summary>The cluster's history has this summary of discarded WAL, so it need not be reported again.</summary>
/// <param name="Wal">The summary.</param>
public sealed record ForgetDiscarded(DiscardedWal Wal) : Effect;

/// <summary>Write a checkpoint, and ask every pooler whether it takes orders, beside everything else; <see cref="NodeView.Poolers"/> has the answers.</summary>
/// <param name="RequestIndex">The switchover that it is for.</param>
public sealed record PreparePoolers(long RequestIndex) : Effect;

/// <summary>
/// Have clients end their transactions and wait. Those that were told to wait and cannot all are let go on at once; <see cref="NodeView.Poolers"/> has what
/// came of it.
/// </summary>
/// <param name="Hold">The order.</param>
public sealed record PausePoolers(ClientHold Hold) : Effect;

/// <summary>Let the clients of some poolers go on, as soon as a primary answers where they look for it; <see cref="NodeView.Poolers"/> has who did.</summary>
/// <param name="Hold">The order by which they wait.</param>
/// <param name="Poolers">The poolers.</param>
public sealed record ResumePoolers(ClientHold Hold, ImmutableArray<string> Poolers) : Effect;

/// <summary>Start a long action; at most one runs.</summary>
/// <param name="Action">The action.</param>
public sealed record RunAction(NodeAction Action) : Effect;

/// <summary>Kinds of long actions.</summary>
public enum ActionKind
{
    /// <summary>initdb or custom bootstrap.</summary>
    Initialize,
    /// <summary>Start as primary.</summary>
    StartPrimary,
    /// <summary>Start as standby.</summary>
    StartStandby,
    /// <summary>Promote.</summary>
    Promote,
    /// <summary>Point a running standby to another upstream.</summary>
    Follow,
    /// <summary>Stop.</summary>
    Stop,
    /// <summary>Restart as what it is.</summary>
    Restart,
    /// <summary>pg_rewind.</summary>
    Rewind,
    /// <summary>Clone into an empty directory.</summary>
    Clone,
    /// <summary>Clear the data directory.</summary>
    RemoveData,
    /// <summary>Copy logical slots of the primary, with a restart.</summary>
    CopySlots,
    /// <summary>Give the data a new incarnation.</summary>
    RenewIncarnation,
}

/// <summary>A long action.</summary>
public abstract record NodeAction
{
    /// <summary>Whether an operator's request is no longer asked for once this has begun.</summary>
    public bool Fulfils(NodeRequest request) =>
        (request, this) is (NodeRequest.Restart, RestartAction) or (NodeRequest.Reinitialize, RemoveDataAction or CloneAction);

    /// <summary>Its kind.</summary>
    public abstract ActionKind Kind { get; }
    /// <summary>Whether it may make the instance writable, so that the fence must be armed before it.</summary>
    public virtual bool MayMakeWritable => false;
    /// <summary>The leader whose data it copies; null when it copies none, or a replica's.</summary>
    public virtual NodeName? CopiedLeader => null;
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
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.StartStandby;
}

/// <summary>Write the mark, then promote.</summary>
/// <param name="Epoch">The leadership that permits it.</param>
public sealed record PromoteAction(Epoch Epoch) : NodeAction
{
    /// <summary>The timeline of a standby that is not open for SQL; null when PostgreSQL reported its timeline.</summary>
    public TimelineId? From { get; init; }
    /// <summary>Whether PostgreSQL must first be started with synchronous standby names that make every commit wait.</summary>
    public bool BlocksCommits { get; init; }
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
    /// <inheritdoc/>
    public override ActionKind Kind => ActionKind.Follow;
}

/// <summary>Stop cleanly; a stop that takes too long becomes a fence.</summary>
/// <param name="ForHandover">Whether a standby waits for the last WAL: checkpoint first, so that the stop is short.</param>
public sealed record StopAction(bool ForHandover) : NodeAction
{
    /// <summary>
    /// Whether the cluster follows another one afterwards: then all of its WAL is archived, whoever has it already, and however long that takes.
    /// </summary>
    public bool IsDemotion { get; init; }

    /// <summary>Whether a checkpoint was written right before, because clients wait by now.</summary>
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
    /// <summary>Whether the standby comes back without its <c>restore_command</c>, until its configuration is written again.</summary>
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
    public override NodeName? CopiedLeader => FromReplica ? null : Source;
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

/// <summary>How an action ended.</summary>
/// <param name="Kind">Which.</param>
/// <param name="Succeeded">Whether it did what it should.</param>
/// <param name="Reason">Why not.</param>
/// <param name="EndedMs">When, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="Context">The leadership or claim under which it ran: the epoch's text, or the claim's index; empty otherwise.</param>
public sealed record ActionResult(ActionKind Kind, bool Succeeded, string Reason, long EndedMs, string Context);

/// <summary>What to do now, and why.</summary>
/// <param name="Rule">By which rule.</param>
/// <param name="Reason">One sentence for the DBA.</param>
/// <param name="Effects">In order; empty when there is nothing to do.</param>
public sealed record Decision(NodeRule Rule, string Reason, ImmutableArray<Effect> Effects)
{
    /// <summary>Whether the node is at rest: what can wait for such a moment is done now.</summary>
    public bool IsSteady => Rule.Kind == RuleKind.Rest;

    /// <summary>Whether operators must know of it as long as it lasts.</summary>
    public bool IsTrouble => Rule.Kind == RuleKind.Trouble;

    /// <summary>A decision to wait.</summary>
    public static Decision Wait(NodeRule rule, string reason) => new(rule, reason, []);

    /// <summary>A decision with effects.</summary>
    public static Decision Do(NodeRule rule, string reason, params ImmutableArray<Effect> effects) => new(rule, reason, effects);
}
