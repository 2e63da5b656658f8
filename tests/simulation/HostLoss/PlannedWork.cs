using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>The operator who does one <see cref="Work"/>. Every host that the work stops returns.</summary>
internal sealed class PlannedWork(World world, HostLossOracle oracle)
{
    private const int DownMs = 5_000, InterruptionMs = 4_000, RetransmissionMs = 2_200, AgentRestartMs = 30_000;

    /// <summary>How many parts of the work have not ended.</summary>
    public int Open { get; private set; }

    /// <summary>When the last part ended, such as the return of a host.</summary>
    public long EndedAt { get; private set; }

    /// <summary>Only a standby that another can replace may be dropped for its restart.</summary>
    private bool LeavesSetToRestart => world.Log.State.Members.Count > 2;

    public void Begin(Work work)
    {
        SimNode primary = world.NodeOf(world.Log.State.Leader!.Value)!;
        SimNode standby = world.Nodes.FindLast(node => node.HasPostgres && node != primary && !node.IsOutside)!;
        switch (work)
        {
            case Work.Switchover:
                Start(primary, SwitchoverParameters.Kind, $$"""{"candidate":"{{standby.Name}}"}""");
                break;
            case Work.RestartPrimary or Work.RestartStandby:
                SimNode restarted = work == Work.RestartPrimary ? primary : standby;
                if (restarted == standby && LeavesSetToRestart) oracle.StoppedByOperator(standby);
                restarted.Request = NodeRequest.Restart;
                restarted.Wake();
                Run(Pause(1_000));
                break;
            case Work.StopPrimaryService or Work.StopStandbyService:
                Run(StopAndReturn(work == Work.StopPrimaryService ? primary : standby, reboots: false));
                break;
            case Work.StopSuccessorService:
                Start(primary, SwitchoverParameters.Kind, $$"""{"candidate":"{{standby.Name}}"}""");
                Run(StopSuccessor(standby));
                break;
            case Work.RollingRestart:
                foreach (SimNode node in world.Nodes.Where(_ => LeavesSetToRestart))
                    oracle.StoppedByOperator(node, repeatedly: true);
                Start(primary, RollingRestartParameters.Kind, """{"drain":0.5}""");
                break;
            case Work.RollingReboot:
                Run(RebootInTurn([.. world.Nodes.Except([standby, primary]), standby, primary]));
                break;
            case Work.ShutDownPrimaryFirst or Work.ShutDownTogether or Work.ShutDownPrimaryLast:
                SimNode[] others = [.. world.Nodes.Except([primary])];
                SimNode[] order = work == Work.ShutDownPrimaryFirst ? [primary, .. others] : [.. others, primary];
                int gapMs = work == Work.ShutDownTogether ? 0 : 1_000 / (order.Length - 1);
                for (int i = 0; i < order.Length; i++)
                    Run(Pause(i * gapMs).Concat(StopAndReturn(order[i], reboots: true, isAlone: false)));
                break;
            case Work.StopAndStartCluster:
                Run(StopAndStartCluster());
                break;
            case Work.RestartPrimaryAgent or Work.RestartStandbyAgent:
                Run(RestartAgent(work == Work.RestartPrimaryAgent ? primary : standby));
                break;
            case Work.Join:
                Run(Join(world.Nodes.Single(static node => node.IsOutside)));
                break;
            case Work.Removal:
                Run(Remove(standby));
                break;
            case Work.Replacement:
                SimNode? newcomer = world.Nodes.Find(static node => node.IsOutside);
                Run(newcomer is null ? Replace(standby) : Succeed(standby, newcomer));
                break;
            default:
                Run(Interrupt(work == Work.InterruptPrimary ? primary : standby));
                break;
        }
    }

    /// <summary>Runs the steps. Each step gives the milliseconds until the next.</summary>
    private void Run(IEnumerable<int> steps)
    {
        IEnumerator<int> cursor = steps.GetEnumerator();
        Open++;
        Advance();

        void Advance()
        {
            if (cursor.MoveNext()) world.After(cursor.Current, Advance);
            else (Open, EndedAt) = (Open - 1, world.Now);
        }
    }

    private static IEnumerable<int> Pause(int ms) => [ms];

    private void Start(SimNode entry, string kind, string parameters)
    {
        (OperationPlan plan, Command? command) = OperationRules.Start(kind, parameters, new(entry.State, entry.WallClock));
        entry.Post(command ?? throw new InvariantViolation("op", $"{kind} is refused: {plan}"));
        Run(Pause(1_000));
    }

    /// <summary>Sends a command through any agent until it has its effect, or until the quorum seems lost for good.</summary>
    private IEnumerable<int> Ask(Command command, Func<ClusterState, bool> isDone)
    {
        for (long endAt = world.Now + 15_000, askAt = 0; !isDone(world.Log.State) && world.Now < endAt;)
        {
            if (world.Now >= askAt && world.Nodes.Find(static node => node.IsConnected) is { } entry)
            {
                entry.Post(command);
                askAt = world.Now + 500;
            }
            yield return 50;
        }
    }

    private IEnumerable<int> Stop(SimNode node)
    {
        world.Trace.Add(world.Now, "work", $"the service of {node.Name} is stopped");
        if (!node.HasPostgres) node.KillAgent();
        node.ShutdownRequested = true;
        node.Wake();
        while (node.AgentUp) yield return 20;
    }

    private IEnumerable<int> StopAndReturn(SimNode node, bool reboots, bool isAlone = true)
    {
        if (isAlone) oracle.StoppedByOperator(node);
        foreach (int pause in Stop(node)) yield return pause;
        if (node.IsLost) yield break;
        if (reboots) node.CrashHost();
        yield return DownMs + world.Rng.Between(0, 2_000);
        world.Trace.Add(world.Now, "work", $"{node.Name} returns");
        node.Reboot();
        node.StartAgent();
    }

    private IEnumerable<int> StopSuccessor(SimNode successor)
    {
        for (long endAt = world.Now + 5_000; successor.Pg.PromoteAt == long.MaxValue;)
        {
            if (world.Now >= endAt) yield break;
            yield return 5;
        }
        foreach (int pause in StopAndReturn(successor, reboots: false)) yield return pause;
    }

    /// <summary>The next host reboots as soon as the API of the previous one answers.</summary>
    private IEnumerable<int> RebootInTurn(SimNode[] order) =>
        order.TakeWhile(_ => !world.Nodes.Exists(static node => node.IsLost))
            .SelectMany(node => StopAndReturn(node, reboots: true).Append(10));

    private IEnumerable<int> StopAndStartCluster()
    {
        foreach (int pause in Ask(new PatchConfig("""{"cluster_stopped":true}""", 0),
            static state => state.Settings.ClusterStopped)) yield return pause;
        for (long endAt = world.Now + 20_000; world.Now < endAt && world.Nodes.Exists(static node => node.Pg.HasProcesses);)
            yield return 100;
        yield return 2_000;
        foreach (int pause in Ask(new PatchConfig("""{"cluster_stopped":null}""", 0),
            static state => !state.Settings.ClusterStopped)) yield return pause;
    }

    private static IEnumerable<int> RestartAgent(SimNode node)
    {
        node.RestartMs = AgentRestartMs;
        node.Wake();
        for (int life = node.Life; !node.IsLost && (node.Life == life || !node.AgentUp);) yield return 20;
    }

    /// <summary>A join waits while a voter is unreachable.</summary>
    private IEnumerable<int> Join(SimNode node)
    {
        yield return 200;
        if (world.Nodes.Exists(static other => other.IsLost)) yield break;
        world.Trace.Add(world.Now, "work", $"{node.Name} joins");
        node.IsOutside = false;
        node.StartAgent();
    }

    /// <summary>The member returns unless it has been removed.</summary>
    private IEnumerable<int> Remove(SimNode node)
    {
        oracle.StoppedByOperator(node);
        foreach (int pause in Stop(node)) yield return pause;
        yield return 1_000;
        if (!world.Nodes.Exists(static other => other.IsLost))
        {
            foreach (int pause in Ask(new RemovePeer(node.Name), state => !state.Peers.ContainsKey(node.Name)))
                yield return pause;
        }
        node.IsOutside = !world.Log.State.Peers.ContainsKey(node.Name);
        node.StartAgent();
    }

    /// <summary>The old member is removed when its successor is synchronous, unless a host has been lost meanwhile.</summary>
    private IEnumerable<int> Succeed(SimNode old, SimNode successor)
    {
        foreach (int pause in Join(successor)) yield return pause;
        while (!world.Nodes.Exists(static node => node.IsLost))
        {
            if (world.Log.State.Sync.Standbys.Any(member => member.Node == successor.Name))
            {
                foreach (int pause in Remove(old)) yield return pause;
                yield break;
            }
            yield return 100;
        }
    }

    private IEnumerable<int> Replace(SimNode node)
    {
        foreach (int pause in Remove(node)) yield return pause;
        if (!node.IsOutside) yield break;
        node.ForgetLog();
        node.Pg.Special = new NoData();
        foreach (int pause in Join(node)) yield return pause;
    }

    /// <summary>After the interruption, an open connection is silent until TCP retransmits.</summary>
    private IEnumerable<int> Interrupt(SimNode node)
    {
        world.Trace.Add(world.Now, "work", $"{node.Name} has no network");
        node.Group = 1;
        yield return InterruptionMs;
        world.Trace.Add(world.Now, "work", $"{node.Name} has its network again");
        node.Group = 0;
        node.RetransmitsAt = world.Now + RetransmissionMs;
    }
}
