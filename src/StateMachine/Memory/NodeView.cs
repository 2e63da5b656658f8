using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>Everything one decision of a node looks at. Nothing else is read while it is made.</summary>
public sealed record NodeView
{
    /// <summary>This node.</summary>
    public required NodeName Self { get; init; }
    /// <summary>Whether this voter has a PostgreSQL.</summary>
    public PeerKind Kind { get; init; }
    /// <summary>The Raft address that this node registers with its name; empty in models that have no addresses.</summary>
    public string RaftAddress { get; init; } = "";
    /// <summary>CLOCK_BOOTTIME, milliseconds.</summary>
    public required long NowMs { get; init; }
    /// <summary>Wall clock, Unix milliseconds; only for schedules.</summary>
    public required long UnixNowMs { get; init; }
    /// <summary>The replicated state applied here.</summary>
    public required ClusterState State { get; init; }
    /// <summary>Whether that state was current at some time since this agent started (a read barrier succeeded).</summary>
    public required bool StateIsCurrent { get; init; }
    /// <summary>The lease proof, or null.</summary>
    public HeldLease? Lease { get; init; }
    /// <summary>From when on a renewal is free of doubt, or 0; see <see cref="LeaseKeeper.DoubtedSinceMs"/>.</summary>
    public long LeaseDoubtedSinceMs { get; init; }
    /// <summary>Under which leadership a renewal of this life of the agent was accepted; see <see cref="LeaseKeeper.RenewedEpoch"/>.</summary>
    public Epoch RenewedEpoch { get; init; }
    /// <summary>The release this agent proposed, or null; see <see cref="LeaseKeeper.Released"/>.</summary>
    public ReleaseLeader? Released { get; init; }
    /// <summary>What this node promised in failsafe mode, or null.</summary>
    public FailsafePromise? Promise { get; init; }
    /// <summary>The data directory.</summary>
    public required DataView Data { get; init; }
    /// <summary>
    /// Whether the directory says durably that this node's agent has managed it: initialized, cloned, rewound or adopted it. What runs in such a directory as
    /// primary is fenced without a lease, quorum or not (<see cref="StateMachine.Lease.Arming"/>).
    /// </summary>
    public bool IsManaged { get; init; }
    /// <summary>
    /// Why another host has the data directory, so that nothing may run on it here; null when none has (<see cref="DirectoryOwnership.Taken"/>).
    /// </summary>
    public string? DirectoryTaken { get; init; }
    /// <summary>Why nothing may be begun with the data directory yet, or null (<see cref="DirectoryOwnership.Problem"/>).</summary>
    public string? DirectoryProblem { get; init; }
    /// <summary>The processes.</summary>
    public required ServerView Server { get; init; }
    /// <summary>
    /// Whether <see cref="Server"/> was looked at before the open vacancy was known here: the last WAL of a primary that stopped, which comes with its
    /// stop, is then missing from it (<see cref="ExpiryTimers.IsBeforeVacancy"/>).
    /// </summary>
    public bool SeenBeforeVacancy { get; init; }
    /// <summary>
    /// Whether anything of the instance may commit: launched as primary, promoted, or simply not known to be a standby. Declared intent,
    /// not observation: it is true from before the launch until an empty scan.
    /// </summary>
    public required bool MayBeWritable { get; init; }
    /// <summary>The running long action, or null.</summary>
    public ActionKind? RunningAction { get; init; }
    /// <summary>Whether the running stop or restart turns clients away already; until then PostgreSQL serves them as before.</summary>
    public bool Interrupts { get; init; }
    /// <summary>Whether the initialization under way has come to the first start of PostgreSQL, on a socket of its own.</summary>
    public bool StartsNewCluster { get; init; }
    /// <summary>The leader from which the running action copies; null when it copies from nobody, or from a replica.</summary>
    public NodeName? CopiedLeader { get; init; }
    /// <summary>
    /// Whether what is known of the instance is older than what was done to it last: a fence is under way, or no look began since an action or a fence ended.
    /// </summary>
    public bool IsOutdated { get; init; }
    /// <summary>Whether nothing may be begun by what <see cref="Server"/> and <see cref="Data"/> say.</summary>
    public bool IsBusy => RunningAction is not null || IsOutdated;
    /// <summary>How the last action ended, or null when none did since the agent started.</summary>
    public ActionResult? LastAction { get; init; }
    /// <summary>What was tried in vain, by kind; empty stands for what <see cref="LastAction"/> alone says.</summary>
    public ActionAttempts Attempts { get; init; } = ActionAttempts.None;
    /// <summary>
    /// Whether it could be read what the data directory says of promotions and of whom it followed; without that nothing is begun (<see cref="IsOutdated"/>).
    /// </summary>
    public bool AreMarksKnown { get; init; } = true;
    /// <summary>The durable mark of the last promotion begun in this data directory, or null.</summary>
    public PromotionMark? Mark { get; init; }
    /// <summary>The durable mark of the recorded promotion for which this data directory was last pointed to an upstream, or null.</summary>
    public FollowMark? FollowMark { get; init; }
    /// <summary>The node's tags and settings that decisions need.</summary>
    public required NodeTraits Traits { get; init; }
    /// <summary>The disks, as probes found them.</summary>
    public DiskView Disks { get; init; } = DiskView.Healthy;
    /// <summary>What the node would report of itself.</summary>
    public required MemberReport Report { get; init; }
    /// <summary>
    /// Whether PostgreSQL is not known to listen as it is configured: it takes another port or address only when it is started again, and is reached until then
    /// where it was.
    /// </summary>
    public bool ListensAsBefore { get; init; }
    /// <summary>Initial dynamic configuration: what the data that are adopted had last, else <c>bootstrap.dcs</c>.</summary>
    public string BootstrapConfigJson { get; init; } = "{}";
    /// <summary>Why the configuration that came with the data cannot be the cluster's; null when it can, or none came.</summary>
    public string? BootstrapConfigProblem { get; init; }
    /// <summary>Voters of the initial group.</summary>
    public int ExpectedPeers { get; init; } = 1;
    /// <summary>Whether the agent was told to end.</summary>
    public bool ShutdownRequested { get; init; }
    /// <summary>When it was told so, CLOCK_BOOTTIME milliseconds; null when it was not.</summary>
    public long? ShutdownAtMs { get; init; }
    /// <summary>
    /// When the lease in force was acquired or last renewed, as applied here (<see cref="ExpiryTimers.LeaseAtMs"/>), CLOCK_BOOTTIME milliseconds.
    /// </summary>
    public long LeaseAtMs { get; init; }
    /// <summary>
    /// When a lease that may still run elsewhere was renewed last, or later (<see cref="ExpiryTimers.FormerLeaseAtMs"/>), CLOCK_BOOTTIME milliseconds.
    /// </summary>
    public long FormerLeaseAtMs { get; init; }
    /// <summary>An operator's request to this node.</summary>
    public NodeRequest Request { get; init; }
    /// <summary>The task of the running operation from which <see cref="Request"/> comes; null for a direct request.</summary>
    public MemberTask? RequestedBy { get; init; }
    /// <summary>How long the requested restart may take to start PostgreSQL, in milliseconds; null for the configured time.</summary>
    public long? RequestTimeoutMs { get; init; }
    /// <summary>The restored data with which the requested restart is to come back; null for the data that are there.</summary>
    public RestoredData? Restored { get; init; }
    /// <summary>How long the start under way may take, when its request said so, in milliseconds; null for the configured time.</summary>
    public long? StartTimeoutMs { get; init; }
    /// <summary>Whether a clone takes the leader's data and nobody else's, because an operator said so.</summary>
    public bool CloneFromLeader { get; init; }
    /// <summary>Whether an operator asked for a clone that is not done.</summary>
    public bool IsCloneAsked { get; init; }
    /// <summary>Start of the postmaster that answers, in Unix microseconds; 0 when none does.</summary>
    public long PostmasterStartUnixUs { get; init; }
    /// <summary>When the open vacancy became known here (<see cref="ExpiryTimers.VacancyAtMs"/>), CLOCK_BOOTTIME milliseconds.</summary>
    public long VacancyAtMs { get; init; }
    /// <summary>Since when PostgreSQL has no guard, CLOCK_BOOTTIME milliseconds; null while it has one.</summary>
    public long? GuardMissingSinceMs { get; init; }
    /// <summary>Why it has none.</summary>
    public string GuardProblem { get; init; } = "";
    /// <summary>The fence that the guard reports and that nobody has seen in the history yet, or null.</summary>
    public FenceFacts? Fenced { get; init; }
    /// <summary>Saved WAL that this node has not seen in the history yet, or null.</summary>
    public DiscardedWal? Discarded { get; init; }

    /// <summary>Why a watchdog that is required cannot be used; null when it can, or none is required.</summary>
    public string? WatchdogProblem { get; init; }
    /// <summary>Why recovery here can never go on with the WAL it gets, or null; see <see cref="ReplayWatch"/>.</summary>
    public string? BadRecord { get; init; }
    /// <summary>The WAL position that this member is known to have had and no longer has, or null; see <see cref="DataSafety.RevertRules.Missing"/>.</summary>
    public WalPosition? MissingWal { get; init; }

    /// <summary>What the leader has seen of its own PostgreSQL's service.</summary>
    public StallTracker Stall { get; init; } = StallTracker.None;

    /// <summary>On a standby leader: whether it alone cannot connect to the remote primary.</summary>
    public RemoteOutage? RemoteOutage { get; init; }

    /// <summary>Since when this agent has seen that it is the recorded primary and its lease is over, CLOCK_BOOTTIME milliseconds; null otherwise.</summary>
    public long? UnrenewedSinceMs { get; init; }

    /// <summary>
    /// On the leader: the switchover request that only replication lag holds up, and since when, in CLOCK_BOOTTIME milliseconds. Null otherwise.
    /// </summary>
    public (long RequestIndex, long SinceMs)? CandidateLag { get; init; }

    /// <summary>Whether PostgreSQL has run without interruption since this agent last saw it stream.</summary>
    public bool HasStreamedSinceStart { get; init; }

    /// <summary>
    /// While this agent has not seen its primary run: a standby whose WAL position it has not learned yet, and since when it waits, in CLOCK_BOOTTIME
    /// milliseconds. Null otherwise.
    /// </summary>
    public (NodeName First, long SinceMs)? UnheardStandbys { get; init; }

    /// <summary>When this node applied its own newest report, CLOCK_BOOTTIME milliseconds.</summary>
    public long ReportedAtMs { get; init; }

    /// <summary>When a standby was last seen to have replayed more than before, CLOCK_BOOTTIME milliseconds.</summary>
    public long ReplayedAtMs { get; init; }
    /// <summary>The replication slots of the PostgreSQL that answers.</summary>
    public ImmutableArray<ReplicationSlot> Slots { get; init; } = [];
    /// <summary>Since when nobody uses which of them.</summary>
    public SlotWatch SlotWatch { get; init; } = SlotWatch.None;
    /// <summary>The physical slots of those without whom no change feed of this primary goes on (<see cref="StateMachine.Slots.FeedStandbys"/>).</summary>
    public ImmutableSortedSet<string> FeedStandbys { get; init; } = SlotNames.None;
    /// <summary>What the primary keeps of its system catalogs, as it was asked last; null when it was not.</summary>
    public CatalogHorizons? Horizons { get; init; }
    /// <summary>Which copies of logical slots can be read here, before version 17.</summary>
    public FeedCopies Copies { get; init; } = FeedCopies.None;
    /// <summary>Where the consumers of permanent slots were on the last primary that was another node, as it told with its renewals.</summary>
    public ImmutableArray<SlotPosition> Consumed { get; init; } = [];
    /// <summary>Positions of slots as a primary without quorum told them in failsafe mode; the log tells none meanwhile.</summary>
    public ImmutableArray<SlotPosition> ToldSlots { get; init; } = [];
    /// <summary>For whom PostgreSQL lets commits wait; null when it cannot be asked.</summary>
    public NamesInForce? Names { get; init; }
    /// <summary>What the node remembers of synchronous replication.</summary>
    public SyncMemory Sync { get; init; } = SyncMemory.Empty;
    /// <summary>Whether this life of the agent pointed the standby to nobody, and PostgreSQL has taken it.</summary>
    public bool IsDetached { get; init; }
    /// <summary>Whether the newest report of this node in the log is of this life of the agent.</summary>
    public bool HasReported { get; init; }
    /// <summary>What came of the last attempts to reach the primary.</summary>
    public PrimaryContact Contact { get; init; } = PrimaryContact.None;
    /// <summary>Under which leadership, and after which sign of life of the primary, this life of the agent pledged last.</summary>
    public (Epoch Epoch, long LastSignIndex) Pledged { get; init; }
    /// <summary>WAL files of the running primary that wait for archive_command.</summary>
    public int ArchiveWaiting { get; init; }

    /// <summary>What this node has done with the poolers that it knows.</summary>
    public PoolerWork Poolers { get; init; } = PoolerWork.None;
    /// <summary>Since when clients wait in them.</summary>
    public ClientWatch ClientWatch { get; init; } = ClientWatch.None;

    /// <summary>What was found at the other site last (<see cref="LookAtRemote"/>); null when nobody answered there, or was asked.</summary>
    public RemoteSight? Remote { get; init; }
    /// <summary>Why nothing was found there; empty when something was, or nobody was asked.</summary>
    public string RemoteProblem { get; init; } = "";
    /// <summary>When WAL was last seen to arrive from the upstream, CLOCK_BOOTTIME milliseconds; 0 when never.</summary>
    public long WalArrivedAtMs { get; init; }
    /// <summary>The last look at which that WAL was not there yet, CLOCK_BOOTTIME milliseconds: it may have arrived right after it.</summary>
    public long WalArrivedAfterMs { get; init; }
}
