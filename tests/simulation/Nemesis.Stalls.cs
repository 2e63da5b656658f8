using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>What is wrong with a primary in <see cref="Plot.Stalls"/>.</summary>
internal enum StallFault
{
    None,
    AllStopped,
    PostmasterStopped,
    SmartShutdown,
    WalStuck,
    /// <summary>Neither clients nor standbys reach the port.</summary>
    PortBlocked,
    /// <summary>The postmaster dies a second after every start.</summary>
    CrashLoop,
    /// <summary>Clients reach the port, and standbys do not.</summary>
    StandbysBlocked,
    /// <summary>Connections and flushes are slow, but they complete.</summary>
    Overload,
    /// <summary>The WAL senders stay connected and send nothing.</summary>
    SendersStopped,
    /// <summary>The host allows no new process, so every new connection fails.</summary>
    ForksFail,
    /// <summary>The postmaster is stopped, and so is PostgreSQL on every standby.</summary>
    NoSuccessor,
    /// <summary>No Raft traffic flows. Clients can only read.</summary>
    QuorumLost,
    /// <summary>This member of a standby cluster cannot reach the remote primary.</summary>
    RemoteBlocked,
}

/// <summary>The acts of <see cref="Plot.Stalls"/>. A fault stays in place, and a client that opens new connections is the judge.</summary>
internal sealed partial class Nemesis
{
    /// <summary>The bound of docs/failover.md at a ttl of 10 s.</summary>
    private const int ServedWithinMs = 25_000;

    private static readonly StallFault[] StallFaults = [.. Enum.GetValues<StallFault>().Except([StallFault.None, StallFault.RemoteBlocked])];
    private int stalls;

    private void StallPrimary()
    {
        bool isReady = Primary is not null && world.Oracle.IsWhole() && (!world.Options.Synchronous || world.Log.State.Sync.Standbys.Length > 0);
        if (!isReady)
        {
            world.After(500, Next);
            return;
        }
        SimNode primary = Primary!;
        StallFault fault = world.Rng.Pick(StallFaults);
        // A crash loop right after two failovers backs off on purpose.
        if (fault == StallFault.CrashLoop && stalls >= 2) fault = StallFault.AllStopped;
        // Without standbys, synchronous commits wait for a reason of their own.
        if (fault == StallFault.NoSuccessor && world.Options.Synchronous) fault = StallFault.PostmasterStopped;
        Epoch epoch = world.Log.State.Lease!.Epoch;
        stalls++;
        Say($"{fault} on {primary.Name}, until further notice");
        primary.Pg.Stall = fault == StallFault.NoSuccessor ? StallFault.PostmasterStopped : fault;
        if (fault == StallFault.NoSuccessor)
            foreach (SimNode standby in world.Nodes.Where(node => node != primary)) standby.Pg.HungUntil = world.Now + ServedWithinMs;
        primary.Wake();
        if (fault == StallFault.CrashLoop) CrashAgain(primary);
        foreach (SimNode node in world.Nodes) node.RaftCut = fault == StallFault.QuorumLost;
        // Commits wait for a moment while the synchronous standby names change, so the client tries throughout the last second.
        bool wasServed = false;
        for (int earlyMs = 100; earlyMs <= 1000; earlyMs += 100) world.After(ServedWithinMs - earlyMs, () => wasServed |= world.Nodes.Exists(ServesNewClient));
        world.After(ServedWithinMs, () =>
        {
            if (over) return;
            // With synchronous standbys out of reach, commits wait, and a failover loses nothing.
            bool isHarmless = fault == StallFault.Overload || (fault == StallFault.StandbysBlocked && !world.Options.Synchronous);
            if (isHarmless && world.Log.State.Lease?.Epoch != epoch) throw new InvariantViolation("calm", $"{fault} on {primary.Name} caused a failover");
            if (fault == StallFault.QuorumLost && primary.Pg.State != Processes.Standby)
                throw new InvariantViolation("live", $"{primary.Name} serves no reads {ServedWithinMs} ms after the quorum was lost");
            if (fault != StallFault.QuorumLost && !wasServed)
                throw new InvariantViolation("live", $"no new client can commit {ServedWithinMs} ms after {fault} on {primary.Name}");
            primary.Pg.Stall = StallFault.None;
            foreach (SimNode node in world.Nodes) node.RaftCut = false;
            world.After(world.Rng.Between(500, 3000), Next);
        });
    }

    private void StallStandbyLeader()
    {
        if (!world.Oracle.IsWhole())
        {
            world.After(500, Next);
            return;
        }
        SimNode leader = world.NodeOf(world.Log.State.Leader!.Value)!;
        StallFault fault = world.Rng.Pick<StallFault>([StallFault.RemoteBlocked, StallFault.AllStopped, StallFault.PostmasterStopped]);
        Say($"{fault} on {leader.Name}, until further notice");
        leader.Pg.Stall = fault;
        leader.Wake();
        world.After(ServedWithinMs, () =>
        {
            if (over) return;
            if (world.Log.State.Leader is not { } next || world.NodeOf(next)!.Pg is not { IsStreaming: true, Stall: StallFault.None })
                throw new InvariantViolation("live", $"no healthy standby leader streams {ServedWithinMs} ms after {fault} on {leader.Name}");
        });
    }

    private void CrashAgain(SimNode node)
    {
        if (node.Pg.Stall != StallFault.CrashLoop) return;
        if (node.Pg.State == Processes.Primary && world.Now - node.Pg.SinceMs >= 1000) node.Pg.KillPostmaster(leavesOrphans: false);
        world.After(100, () => CrashAgain(node));
    }

    public bool ServesNewClient(SimNode node) =>
        node is { AnswersAsPrimary: true, Pg.Stall: StallFault.None or StallFault.Overload or StallFault.StandbysBlocked or StallFault.SendersStopped }
        && node.Pg.Sync.Released([.. world.Nodes.Where(standby => node.Pg.Stall != StallFault.SendersStopped && node.Pg.Serves(standby))
            .Select(static standby => (standby.Name, standby.Pg.Wal.Length))]) > 0;
}
