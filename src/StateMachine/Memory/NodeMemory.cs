using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>What a node remembers from one turn to the next. Only the core writes it, and none of it outlives the agent.</summary>
public sealed record NodeMemory
{
    /// <summary>A starting agent.</summary>
    public static NodeMemory Empty { get; } = new();

    /// <inheritdoc cref="LeaseMemory"/>
    public LeaseMemory Lease { get; init; } = new();
    /// <inheritdoc cref="ActionMemory"/>
    public ActionMemory Actions { get; init; } = new();
    /// <inheritdoc cref="ReplicationMemory"/>
    public ReplicationMemory Replication { get; init; } = new();
    /// <inheritdoc cref="SlotMemory"/>
    public SlotMemory Slots { get; init; } = new();
    /// <summary>When routine commands were proposed.</summary>
    public RoutineMemory Routine { get; init; } = RoutineMemory.Empty;
    /// <summary>What the holder knows of failsafe mode.</summary>
    public FailsafeMemory Failsafe { get; init; } = FailsafeMemory.Empty;
    /// <summary>What it knows of synchronous replication.</summary>
    public SyncMemory Sync { get; init; } = SyncMemory.Empty;
    /// <summary>Which configuration is in force.</summary>
    public ConfigurationWatch Configuration { get; init; } = ConfigurationWatch.None;
    /// <summary>On a standby leader: whether it alone cannot connect to the remote primary.</summary>
    public RemoteOutage? RemoteOutage { get; init; }
    /// <summary>
    /// On the leader: the switchover request that only replication lag holds up, and since when, in CLOCK_BOOTTIME milliseconds. Null otherwise.
    /// </summary>
    public (long RequestIndex, long SinceMs)? CandidateLag { get; init; }
    /// <summary>The wait of the due switchover for its candidate's replay, or null.</summary>
    public ReplayWait? CandidateReplay { get; init; }
    /// <summary>
    /// On the leader: the failover request whose candidate follows the archive and seems to have all WAL, and since when, in CLOCK_BOOTTIME milliseconds.
    /// </summary>
    public (long RequestIndex, long SinceMs)? ArchiveFailover { get; init; }
    /// <summary>The last cancellation of a switchover or failover that this node proposed. It may not be in the Raft log yet.</summary>
    public ClearHandover? Cancellation { get; init; }
    /// <summary>Whether a switchover has been pending since the agent was told to shut down.</summary>
    public bool HasSwitchedForShutdown { get; init; }
    /// <summary>The wait of a primary that is shutting down for a member that can take over; otherwise null.</summary>
    public SuccessorWait? Successor { get; init; }
    /// <summary>Whether the primary on this node serves its clients.</summary>
    public StallTracker Stall { get; init; } = StallTracker.None;
    /// <summary>The disks.</summary>
    public DiskView Disks { get; init; } = DiskView.Healthy;
    /// <summary>Since when clients wait in poolers.</summary>
    public ClientWatch Clients { get; init; } = ClientWatch.None;
    /// <summary>The problems that followed from the last decision.</summary>
    public ProblemList Problems { get; init; }
    /// <summary>The member's latest task in an operation; null before the first.</summary>
    public TaskTracker? Task { get; init; }
    /// <summary>The wait that is reported when it lasts; null when there is none.</summary>
    public WaitTracker? Wait { get; init; }
    /// <summary>The progress of the running operation, on the Raft leader.</summary>
    public OperationProgress? Operation { get; init; }
    /// <summary>On the Raft leader: the switchover that it starts if the reason lasts.</summary>
    public AutomaticSwitchover? Switchover { get; init; }
    /// <summary>On a primary that is to be demoted: the WAL position that its logical consumers must confirm first.</summary>
    public (long SinceMs, Lsn Position)? DemotionMark { get; init; }
    /// <summary>What the user's callbacks were told.</summary>
    public CallbackWatch Callbacks { get; init; } = CallbackWatch.None;
    /// <summary>Number of the last proposal.</summary>
    internal ulong Sequence { get; init; }

    /// <summary>Takes over the lease that an earlier life of the agent left behind on this boot of the machine, and that all who fence know.</summary>
    public NodeMemory Restore(HeldLease left) => this with { Lease = Lease with { Keeper = Lease.Keeper.Restore(left), Told = left } };

    /// <summary>Takes note of an action, or a fence, that ended.</summary>
    internal NodeMemory After(ActionResult ended) => this with
    {
        Actions = Actions.After(ended),
        Replication = Replication.After(ended),
        Task = Task?.After(ended),
        // The slots went with the data, and where their consumers were says nothing about new ones.
        Slots = ended is { Kind: ActionKind.Rewind or ActionKind.Clone, Succeeded: true } ? Slots with { Watch = SlotWatch.None } : Slots,
        // A promoted server keeps the standby's settings until it is told otherwise; nothing waits for that.
        Configuration = ended is { Kind: ActionKind.Promote, Succeeded: true } ? Configuration.Again() : Configuration,
    };

    /// <summary>Forgets what was tried in vain, so that it is tried again at once.</summary>
    internal NodeMemory Anew() => this with
    {
        Actions = Actions with { Attempts = ActionAttempts.None, Last = Actions.Last is { Succeeded: false } ? null : Actions.Last },
    };

    /// <summary>Takes note of an action that begins.</summary>
    internal NodeMemory Before(NodeAction action) =>
        this with { Actions = Actions.Before(action), Replication = Replication.Before(action), Task = Task?.Before(action) };
}
