using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>What a node remembers from one turn to the next. Nothing of it outlives the agent.</summary>
public sealed record NodeState
{
    /// <summary>A starting agent.</summary>
    public static NodeState Empty { get; } = new();

    /// <summary>The proof of the lease.</summary>
    public LeaseKeeper Lease { get; init; } = LeaseKeeper.Empty;
    /// <summary>When routine commands were proposed.</summary>
    public RoutineMemory Routine { get; init; } = RoutineMemory.Empty;
    /// <summary>What the holder knows of failsafe mode.</summary>
    public FailsafeMemory Failsafe { get; init; } = FailsafeMemory.Empty;
    /// <summary>What it knows of synchronous replication.</summary>
    public SyncMemory Sync { get; init; } = SyncMemory.Empty;
    /// <summary>What came of the last attempts to reach the primary.</summary>
    public PrimaryContact Contact { get; init; } = PrimaryContact.None;
    /// <summary>Under which leadership, and after which sign of life of the primary, it pledged last to have disconnected.</summary>
    public (Epoch Epoch, long LastSignIndex) Pledged { get; init; }
    /// <summary>The clocks as they were read last.</summary>
    public ClockWatch Clocks { get; init; } = ClockWatch.None;
    /// <summary>When the last turn began, CLOCK_BOOTTIME milliseconds.</summary>
    public long SeenMs { get; init; }
    /// <summary>Which configuration is in force.</summary>
    public ConfigurationWatch Configuration { get; init; } = ConfigurationWatch.None;
    /// <summary>How the last action ended.</summary>
    public ActionResult? LastAction { get; init; }
    /// <summary>What was tried in vain.</summary>
    public ActionAttempts Attempts { get; init; } = ActionAttempts.None;
    /// <summary>How the data came here in this life of the agent.</summary>
    public DataOrigin Origin { get; init; }
    /// <summary>Whether a promotion was ordered since nothing was left of the instance the last time.</summary>
    public bool PromotionOrdered { get; init; }
    /// <summary>How long the start under way may take when its request said so, in milliseconds.</summary>
    public long? StartTimeoutMs { get; init; }
    /// <summary>Where the standby was pointed to; null when only PostgreSQL knows.</summary>
    public KnownUpstream? Upstream { get; init; }
    /// <summary>When the last look at PostgreSQL began, CLOCK_BOOTTIME milliseconds.</summary>
    public long LookedMs { get; init; }
    /// <summary>The newest WAL that was seen to arrive from upstream, when it was seen, and when it was not there yet.</summary>
    public (Lsn Lsn, long AtMs, long AfterMs) WalArrived { get; init; }
    /// <summary>How far the standby had replayed at the last look, and when it was first seen there.</summary>
    public (Lsn Lsn, long AtMs) Replayed { get; init; }
    /// <summary>Whether the data could have been replaced without this agent seeing it.</summary>
    public ContinuityTracker Continuity { get; init; } = ContinuityTracker.None;

    /// <summary>The WAL position that this node lacked in the last turn, and the leadership that it held then; null otherwise.</summary>
    public (Epoch Epoch, WalPosition Missing)? Reverted { get; init; }

    /// <inheritdoc cref="NodeView.RemoteOutage"/>
    public RemoteOutage? RemoteOutage { get; init; }

    /// <inheritdoc cref="NodeView.UnrenewedSinceMs"/>
    public long? UnrenewedSinceMs { get; init; }

    /// <inheritdoc cref="NodeView.CandidateLag"/>
    public (long RequestIndex, long SinceMs)? CandidateLag { get; init; }

    /// <summary>Whether the primary on this node serves its clients.</summary>
    public StallTracker Stall { get; init; } = StallTracker.None;

    /// <summary>Whether recovery stands still over a bad record.</summary>
    public ReplayWatch Replay { get; init; } = ReplayWatch.None;
    /// <summary>Whether the upstream that refused this standby is back.</summary>
    public UpstreamWatch Source { get; init; } = UpstreamWatch.None;
    /// <summary>The disks.</summary>
    public DiskView Disks { get; init; } = DiskView.Healthy;
    /// <summary>Since when nobody uses which replication slot.</summary>
    public SlotWatch Slots { get; init; } = SlotWatch.None;
    /// <summary>The standbys without which no change feed goes on (<see cref="FeedStandbys"/>).</summary>
    public ImmutableSortedSet<string> FeedStandbys { get; init; } = SlotNames.None;
    /// <summary>Which copies of logical slots can be read, before version 17.</summary>
    public FeedCopies Copies { get; init; } = FeedCopies.None;
    /// <summary>Where the consumers of permanent slots were on the last primary that was another node.</summary>
    public ImmutableArray<SlotPosition> Consumed { get; init; } = [];
    /// <summary>Since when clients wait in poolers.</summary>
    public ClientWatch Clients { get; init; } = ClientWatch.None;
    /// <summary>The problems that followed from the last decision.</summary>
    public ProblemList Problems { get; init; }
    /// <summary>Since when this replica gets no WAL from a running upstream; null while it does.</summary>
    public StreamTracker? Stream { get; init; }

    /// <summary>The member's latest task in an operation; null before the first.</summary>
    public TaskTracker? Task { get; init; }

    /// <summary>The wait that is reported when it lasts; null when there is none.</summary>
    public WaitTracker? Wait { get; init; }
    /// <summary>What became of arming and mark at the last look.</summary>
    internal (ArmingChange Arming, ManagedMark Mark) Found { get; init; }
    /// <summary>The lease that all who fence were told last.</summary>
    internal HeldLease? Told { get; init; }
    /// <summary>Number of the last proposal.</summary>
    internal ulong Sequence { get; init; }

    /// <summary>Takes over the lease that an earlier life of the agent left behind on this boot of the machine, and that all who fence know.</summary>
    public NodeState Restore(HeldLease left) => this with { Lease = Lease.Restore(left), Told = left };

    /// <summary>Takes note of an action, or a fence, that ended.</summary>
    internal NodeState After(ActionResult ended) => this with
    {
        LastAction = ended,
        Task = Task?.After(ended),
        Attempts = Attempts.Observe(ended),
        // The slots went with the data, and where their consumers were says nothing about new ones.
        Slots = ended is { Kind: ActionKind.Rewind or ActionKind.Clone, Succeeded: true } ? SlotWatch.None : Slots,
        // A promoted server keeps the standby's settings until it is told otherwise; nothing waits for that.
        Configuration = ended is { Kind: ActionKind.Promote, Succeeded: true } ? Configuration.Again() : Configuration,
        Origin = !ended.Succeeded ? Origin : ended.Kind switch
        {
            ActionKind.Initialize => DataOrigin.Initialized,
            ActionKind.Clone => DataOrigin.Cloned,
            ActionKind.Rewind => DataOrigin.Rewound,
            ActionKind.RenewIncarnation => DataOrigin.Unknown,
            _ => Origin,
        },
        // What came of one that failed only PostgreSQL can say. A changed configuration that could not be written leaves the upstream as it was.
        Upstream = ended.Kind is ActionKind.StartStandby or ActionKind.Follow or ActionKind.Restart && Upstream is { IsBeingSet: true } set
            ? ended.Succeeded ? set with { IsBeingSet = false } : null
            : Upstream,
    };

    /// <summary>Forgets what was tried in vain, so that it is tried again at once.</summary>
    internal NodeState Anew() => this with { Attempts = ActionAttempts.None, LastAction = LastAction is { Succeeded: false } ? null : LastAction };

    /// <summary>Takes note of an action that begins.</summary>
    internal NodeState Before(NodeAction action) => this with
    {
        Task = Task?.Before(action),
        PromotionOrdered = PromotionOrdered || action is PromoteAction,
        StartTimeoutMs = action switch
        {
            RestartAction restart => restart.TimeoutMs,
            StartPrimaryAction or StartStandbyAction => null,
            _ => StartTimeoutMs,
        },
        Upstream = action switch
        {
            StartStandbyAction start => new(start.Upstream, true),
            FollowAction follow => new(follow.Upstream, true),
            RestartAction { AsPrimaryUnder: null } restart => new(restart.Upstream, true),
            _ => Upstream,
        },
    };
}

/// <summary>Where a standby was pointed to.</summary>
/// <param name="Name">The member; null for nowhere.</param>
/// <param name="IsBeingSet">Whether the action that does it has not ended.</param>
public sealed record KnownUpstream(NodeName? Name, bool IsBeingSet)
{
    /// <summary>Since when PostgreSQL has been seen with another upstream, CLOCK_BOOTTIME milliseconds; null while they agree.</summary>
    public long? DiffersSinceMs { get; init; }
}
