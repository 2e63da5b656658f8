using System.Collections.Immutable;
using Patroni.Raft.Agent.Addresses;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>Everything the REST API serves, as of the last turn of the HA loop; replaced as a whole.</summary>
public sealed record NodeSnapshot
{
    /// <summary>This node.</summary>
    public required NodeName Self { get; init; }
    /// <summary>The cluster's scope.</summary>
    public required string Scope { get; init; }
    /// <summary>The replicated state applied here.</summary>
    public required ClusterState State { get; init; }
    /// <summary>What this node reports of itself (also when the report is not committed yet).</summary>
    public required MemberReport Report { get; init; }
    /// <summary>The last answer of PostgreSQL; null when it does not run or does not answer.</summary>
    public InstanceStatus? Postgres { get; init; }
    /// <summary>Why a PostgreSQL that runs lets its agent ask nothing; empty when it does.</summary>
    public string Refusal { get; init; } = "";
    /// <summary>WAL files of the running primary that wait for archive_command.</summary>
    public int ArchiveWaiting { get; init; }
    /// <summary>Whether they are not being archived.</summary>
    public bool ArchivingFails { get; init; }
    /// <summary>WAL files that this agent has yet to archive in the background.</summary>
    public int ArchiveBacklog { get; init; }
    /// <summary>The disks of the data directory and the WAL.</summary>
    public DiskHealth DataDisk { get; init; } = DiskView.Healthy.Data;
    /// <summary>The end of the WAL according to the files; 0/0 if it is not known.</summary>
    public Lsn StoredWalEnd { get; init; }
    /// <summary>The replication slots of this node, and what it does about each.</summary>
    public ImmutableArray<SlotDuty> Slots { get; init; } = [];
    /// <summary>Which certificates of this node end soon, or cannot be used although they are new; empty when all is well.</summary>
    public string CertificateTrouble { get; init; } = "";

    /// <summary>The one address for applications, or null.</summary>
    public HostPort? ClientAddress { get; init; }
    /// <summary>The addresses that follow the primary; null when there are none.</summary>
    public VipView? Vip { get; init; }
    /// <summary>The other site, on the leader of a standby cluster; null elsewhere.</summary>
    public SiteView? Site { get; init; }
    /// <summary>server_version_num of the last answer, kept while PostgreSQL is down; 0 before the first.</summary>
    public int ServerVersion { get; init; }
    /// <summary>When the fence of this node's lease starts, CLOCK_BOOTTIME milliseconds; null when it holds no lease it renewed itself.</summary>
    public long? LeaseDeadlineMs { get; init; }
    /// <summary>When this node applied the last renewal of the lease, whichever member holds it, CLOCK_BOOTTIME milliseconds; 0 when it has not.</summary>
    public long LeaseAtMs { get; init; }
    /// <summary>Whether failsafe mode carries the primary: here by the promises of the others, on a replica by its own.</summary>
    public bool FailsafeIsActive { get; init; }
    /// <summary>What this node promised in failsafe mode, or null: until then it does not stand for election.</summary>
    public FailsafePromise? Promise { get; init; }
    /// <summary>Whether the clock may have stood still since that lease was proven: nobody is told that this node leads until it is proven anew.</summary>
    public bool LeaseIsInDoubt { get; init; }
    /// <summary>The epoch of that lease.</summary>
    public Epoch LeaseEpoch { get; init; }
    /// <summary>CLOCK_BOOTTIME milliseconds of the last turn of the HA loop.</summary>
    public required long LastTurnMs { get; init; }
    /// <summary>Wall clock (Unix seconds) when the Raft group last answered this node: a leader's heartbeat or a commit.</summary>
    public long DcsLastSeenUnixSeconds { get; init; }
    /// <summary>How long no leader of the Raft group has been known here, milliseconds.</summary>
    public long GroupSilentMs { get; init; }
    /// <summary>By which rule the node decided last; null before its first turn.</summary>
    public NodeRule? Rule { get; init; }
    /// <summary>Reason of the last decision, in words.</summary>
    public string Reason { get; init; } = "";
    /// <summary>What long action runs and how far it is (for example <c>cloning from node1: 45 %</c>), or empty.</summary>
    public string ActionProgress { get; init; } = "";
    /// <summary>The long action that runs, or null.</summary>
    public ActionKind? RunningAction { get; init; }
    /// <summary>The Raft group as seen here.</summary>
    public required RaftView Raft { get; init; }
    /// <summary>Whether the group removed this node: what it knows of the cluster is the past, and no reader is to be sent to it.</summary>
    public bool IsRemoved { get; init; }
    /// <summary>Whether the agent has just started, and still applies old entries of the Raft log.</summary>
    public bool IsReplaying { get; init; }
    /// <summary>Whether a replica neither streams nor knows the leader's position, and so fails every explicit lag limit.</summary>
    public bool IsLagUnknown { get; init; }
    /// <summary>The standby's upstream by name, when known.</summary>
    public NodeName? Upstream { get; init; }
    /// <summary>Whether this process is a witness (no PostgreSQL).</summary>
    public bool IsWitness { get; init; }
    /// <summary>How far the synchronous set is, on the primary of a synchronous cluster; null elsewhere.</summary>
    public SyncView? Synchronous { get; init; }
    /// <summary>Whether this primary runs but does not serve clients, so that health checks fail.</summary>
    public bool IsStalled { get; init; }
    /// <summary>The sign of a stall that the member's status reports, which comes before <see cref="IsStalled"/>.</summary>
    public StallCause Stall { get; init; }
    /// <summary>What the log's target has not taken yet.</summary>
    public LogBacklog Log { get; init; }

    /// <summary>
    /// Whether nobody leads as far as this node can tell (<c>cluster_unlocked</c>). Without a quorum no lease ends in the log: as in Patroni, what was heard
    /// longer than a ttl ago counts no more.
    /// </summary>
    public bool IsUnlocked => State.Lease is null || GroupSilentMs >= State.Settings.TtlMs;

    /// <summary>
    /// Whether this node may answer as leader: it holds the lease in force, renewed it itself, and the deadline is not reached.
    /// </summary>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds at the request.</param>
    public bool HoldsLease(long nowMs) =>
        !LeaseIsInDoubt && LeaseDeadlineMs is { } deadline && HeldLease.AnswersAsLeader(State, Self, LeaseEpoch, deadline, nowMs);

    /// <summary>Whether this node is the primary with an unexpired lease and a recorded promotion: what <c>/primary</c> answers.</summary>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds at the request.</param>
    public bool IsPrimary(long nowMs) =>
        HoldsLease(nowMs) && State.Leadership is Led && Report is { Role: PostgresRole.Primary, State: PostgresState.Running }
        && State.Restored is null;
}

/// <summary>How far the synchronous set is.</summary>
/// <param name="Progress">What the core says.</param>
/// <param name="DegradedSince">Since when fewer standbys than wanted have every commit; null when none is missing.</param>
/// <param name="BlockedSince">Since when commits wait for a standby that is not there; null when they do not.</param>
public sealed record SyncView(SyncProgress Progress, DateTimeOffset? DegradedSince, DateTimeOffset? BlockedSince)
{
    /// <summary>Whose commits wait for no standby all the same (<see cref="InstanceStatus.NotWaiting"/>).</summary>
    public ImmutableArray<string> NotWaiting { get; init; } = [];

    /// <summary>The same with wall-clock times.</summary>
    /// <param name="progress">What the core says; null when nothing is managed here.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    /// <param name="unixNowMs">Unix milliseconds at that moment.</param>
    /// <param name="status">The last answer of PostgreSQL, or null.</param>
    public static SyncView? Of(SyncProgress progress, long nowMs, long unixNowMs, InstanceStatus? status)
    {
        // Whole seconds: the clocks are not read at one instant.
        DateTimeOffset? At(long? sinceMs) => sinceMs is { } since ? DateTimeOffset.FromUnixTimeSeconds((unixNowMs - (nowMs - since)) / 1000) : null;
        return progress.Wanted == 0 ? null : new(progress, At(progress.DegradedSinceMs), At(progress.BlockedSinceMs)) { NotWaiting = status?.NotWaiting ?? [] };
    }
}

/// <summary>Lines of the log on their way.</summary>
/// <param name="Queued">Lines that wait for the target.</param>
/// <param name="Lost">Lines that did not fit and are lost, since the start of this process.</param>
public readonly record struct LogBacklog(int Queued, long Lost)
{
    /// <summary>From more than this on the target is slow (Patroni's log.py, NORMAL_LOG_QUEUE_SIZE).</summary>
    public const int Normal = 2;
}

/// <summary>Figures of the Raft group.</summary>
/// <param name="Role">leader, follower, candidate, or stopped.</param>
/// <param name="Term">Current term.</param>
/// <param name="CommitIndex">Highest committed index known.</param>
/// <param name="AppliedIndex">Highest applied index.</param>
/// <param name="LeaderAddress">Raft address of the leader, or empty when there is none.</param>
/// <param name="Peers">Number of voters.</param>
/// <param name="Elections">Elections seen since the start of this process.</param>
public sealed record RaftView(string Role, long Term, long CommitIndex, long AppliedIndex, string LeaderAddress, int Peers, long Elections)
{
    /// <summary>Whether this node follows the Raft log without a vote.</summary>
    public bool IsNonVoter { get; init; }
}
