using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>A lasting fault of one standby, which begins before the primary is lost.</summary>
/// <param name="Name">Its name in a case.</param>
/// <param name="Begin">Causes the fault.</param>
internal sealed record Impairment(string Name, Action<World, SimNode> Begin)
{
    private const int LastingMs = 600_000;

    /// <summary>
    /// Whether the standby can no longer store WAL. With three database nodes, the loss of the primary is then a second
    /// loss: the other standby may be elected, but strict mode blocks its commits.
    /// </summary>
    public bool EndsReplication { get; init; }

    /// <summary>Whether the WAL that the standby has confirmed is out of reach too, so that an election may have to wait.</summary>
    public bool HidesWal { get; init; }

    /// <summary>The faults that change what PostgreSQL or the agent can do.</summary>
    public static Impairment[] Faults { get; } =
    [
        new("LoginRefused", static (_, node) => node.Mishap = Mishap.LoginRefused),
        new("CatalogLocked", static (world, _) => world.Nodes.Find(static node => node.Pg.IsWritable)!.Pg.LockCatalog()),
        new("Hung", static (world, node) => node.Pg.HungUntil = world.Now + LastingMs),
        new("Slow", static (world, node) => node.Pg.SlowUntil = world.Now + 5_000),
        new("ReplayBlocked", static (_, node) => node.Pg.IsReplayBlocked = true),
        new("RecoveryTarget", static (_, node) => node.Pg.HoldAtTarget()),
        new("LowLimits", static (_, node) => node.Mishap = Mishap.LowLimits),
        new("Crashed", static (_, node) => node.Pg.Kill()),
        new("NoFailover", static (_, node) => node.File.Reload(failoverPriority: 0)),
        new("NoWatchdog", static (_, node) => node.Mishap = Mishap.NoWatchdog),
        new("Maintenance", static (_, node) => node.Post(new SetNodeMode(node.Name, NodeMode.Maintenance, null))),
        new("WalRemoved", static (_, node) => node.Mishap = Mishap.WalRemoved) { EndsReplication = true },
        // Only the guard can start PostgreSQL, so a standby that needs pg_rewind stays stopped.
        new("NoGuard", static (_, node) => node.Guard.Withhold(LastingMs)) { EndsReplication = true },
        new("PromotedByHand", static (_, node) => node.Pg.PromoteByHand()) { EndsReplication = true, HidesWal = true },
        new("RestoredBackup", static (_, node) =>
        {
            node.Pg.Kill();
            node.Pg.Restore(lacking: 20);
        })
        { HidesWal = true },
        new("Fenced", static (_, node) => node.Post(new SetNodeMode(node.Name, NodeMode.Fence, null)))
        { EndsReplication = true, HidesWal = true },
        new("DataUnreadable", static (_, node) => node.Mishap = Mishap.DataUnreadable) { EndsReplication = true, HidesWal = true },
        .. ((DiskState[])[DiskState.Full, DiskState.Failing, DiskState.Hung]).Select(static state =>
            new Impairment($"Disk{state}", (_, node) => node.DataDisk.Trouble(state, LastingMs))
            { EndsReplication = true, HidesWal = true }),
    ];

    /// <summary>The codes that repeat what a member's own decisions see, so that a mere report would contradict them.</summary>
    private static readonly string[] Observed =
        ["data.diverged", "data.restored", "data.wal-lost", "data.wal-reset", "follow.unresponsive", "replication.recovery-target"];

    /// <summary>Each other code of the catalog as a mere report, which can change the ranks and the prediction.</summary>
    public static Impairment[] Reports { get; } =
    [
        .. ConditionCatalog.All.Where(static kind => !Observed.Contains(kind.Code)).Select(static kind =>
            new Impairment(kind.Code, (_, node) => node.Reported = new MemberProblem(kind.Code, "simulated"))),
    ];

    public override string ToString() => Name;
}

/// <summary>One loss of the primary beside an impaired standby.</summary>
/// <param name="Impairment">The fault.</param>
/// <param name="LeadMs">How long before the loss the fault begins.</param>
/// <param name="Load">What the clients do.</param>
internal sealed record ImpairedCase(Impairment Impairment, int LeadMs, Load Load)
{
    public override string ToString() => $"{Impairment}/{LeadMs}/{Load}";
}

internal enum Load
{
    /// <summary>No client writes until the failover, so all standbys that stream have the same WAL.</summary>
    Idle,
    Busy,
    /// <summary>The last commits reach only the impaired standby.</summary>
    OthersBehind,
}
