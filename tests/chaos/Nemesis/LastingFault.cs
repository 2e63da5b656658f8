namespace Patroni.Raft.ChaosTests.Nemesis;

/// <summary>Faults of PostgreSQL or of one link, while all agents keep running.</summary>
internal enum ServiceFault
{
    /// <summary>SIGSTOP for all PostgreSQL processes.</summary>
    StopPostgres,
    StopPostmaster,
    SmartShutdown,
    /// <summary>SIGSTOP for a backend that holds WALWriteLock.</summary>
    StopWalFlush,
    StopWalSenders,
    /// <summary>SIGSTOP for the primary's WAL sender that serves the victim.</summary>
    StopWalSender,
    StopWalReceiver,
    /// <summary>Replay is paused, and the new client sets <c>remote_apply</c> in its sessions.</summary>
    PauseReplay,
    HangTablespace,
    /// <summary>The checkpointer is killed every 2 s while the victim is the primary.</summary>
    CrashLoop,
    DropPort,
    RejectPort,
    /// <summary>The PostgreSQL port refuses the other members, and accepts clients.</summary>
    RejectStandbys,
    DropRaftPort,
    /// <summary>No packet of the primary reaches the victim. The third node reaches both.</summary>
    CutFromPrimary,
}

/// <summary>The role of the node that a lasting fault hits.</summary>
internal enum Victim
{
    Primary,
    SyncStandby,
    /// <summary>The Raft leader, after its leadership was moved away from the primary.</summary>
    RaftLeader,
}

/// <summary>A fault that leaves a majority of the voters and an electable copy, so that commits must resume.</summary>
/// <param name="Kind">A <see cref="ServiceFault"/> or a <see cref="FaultKind"/>.</param>
/// <param name="Victim">The node that it hits.</param>
/// <param name="IsStrict">Whether <c>synchronous_mode_strict</c> is on.</param>
internal sealed record LastingFault(Enum Kind, Victim Victim, bool IsStrict = false)
{
    public static IReadOnlyList<LastingFault> All { get; } =
    [
        .. On(Victim.Primary, ServiceFault.StopPostgres, ServiceFault.StopPostmaster, ServiceFault.SmartShutdown,
            ServiceFault.StopWalFlush, ServiceFault.StopWalSenders, ServiceFault.HangTablespace, ServiceFault.CrashLoop,
            ServiceFault.DropPort, ServiceFault.RejectPort, ServiceFault.RejectStandbys, FaultKind.KillNode,
            FaultKind.KillAgent, FaultKind.FreezeNode, FaultKind.Isolate, FaultKind.Deaf, FaultKind.Mute,
            FaultKind.CutLog, FaultKind.FullData),
        .. On(Victim.SyncStandby, ServiceFault.StopPostgres, ServiceFault.StopWalSender, ServiceFault.StopWalReceiver,
            ServiceFault.PauseReplay, ServiceFault.CutFromPrimary, FaultKind.KillNode, FaultKind.FreezeNode),
        .. On(Victim.RaftLeader, ServiceFault.DropRaftPort, ServiceFault.CutFromPrimary, FaultKind.Deaf,
            FaultKind.StopAgent),
    ];

    public string Name => $"{Victim}.{Kind}";

    /// <summary>Endless rounds of the faults. Two rounds run each fault with and without strict mode.</summary>
    public static IEnumerable<LastingFault> Draw(int seed, IEnumerable<LastingFault> faults)
    {
        var random = new Random(seed);
        LastingFault[] round = [.. faults.Select(fault => fault with { IsStrict = random.Next(2) == 0 })];
        while (true)
        {
            random.Shuffle(round);
            foreach (LastingFault fault in round) yield return fault;
            round = [.. round.Select(static fault => fault with { IsStrict = !fault.IsStrict })];
        }
    }

    public override string ToString() => IsStrict ? $"{Name} (strict)" : Name;

    private static IEnumerable<LastingFault> On(Victim victim, params Enum[] kinds) =>
        kinds.Select(kind => new LastingFault(kind, victim));
}
