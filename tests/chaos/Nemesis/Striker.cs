using System.Diagnostics;
using System.Globalization;
using System.Net;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;

namespace Patroni.Raft.ChaosTests.Nemesis;

/// <summary>Makes faults happen, and undoes them.</summary>
internal sealed class Striker(ChaosCluster cluster, Ledger ledger, Action<string> say)
{
    /// <summary>
    /// How long a thawed node may go on before its guard has fenced it. Its processes run again in any order, and the guard needs its turn on a
    /// processor; commits that wait for standbys are not acknowledged meanwhile.
    /// </summary>
    private static readonly TimeSpan ThawLimit = TimeSpan.FromSeconds(1.5);

    /// <summary>
    /// How long an agent that is started where nothing could fence may take to read what it finds, and to fence it. Its process must start first: the native
    /// one at once, the managed build beside the tests compiles itself meanwhile, with those of other clusters on the same processors.
    /// </summary>
    private static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(Product.IsNative ? 5 : 30);

    private readonly Stopwatch watch = Stopwatch.StartNew();
    private readonly List<TimeSpan> wholes = [];
    private readonly Stopwatch healed = Stopwatch.StartNew();
    // Since when nothing can fence the node: its lease is over by then, or nobody knows of one.
    private (ChaosNode Node, long Since)? unwatched;
    private Crowd? crowd;

    /// <summary>How many clients hold a connection and say nothing.</summary>
    public int Idle => crowd?.Count ?? 0;

    /// <summary>How long it took to be whole again, each time that the schedule let it.</summary>
    public IReadOnlyList<TimeSpan> Wholes => wholes;

    /// <summary>Runs a schedule; afterwards nothing is wrong any more.</summary>
    public async Task RunAsync(IEnumerable<Fault> schedule, CancellationToken cancellation = default)
    {
        foreach (Fault fault in schedule)
        {
            await Task.Delay(fault.Pause, cancellation);
            ChaosNode node = await FindAsync(fault);
            await StrikeAsync(fault.Kind, node, fault.Length, fault.Dose, cancellation: cancellation);
            if (fault.Rests) await RestAsync();
        }
    }

    /// <summary>Lets the cluster become whole, and takes the time.</summary>
    public async Task RestAsync()
    {
        await cluster.WholeAsync();
        wholes.Add(healed.Elapsed);
        say(string.Create(CultureInfo.InvariantCulture, $"{watch.Elapsed.TotalSeconds,7:F1} s  whole again after {wholes[^1].TotalSeconds:F1} s"));
    }

    /// <summary>One fault from its beginning to its end.</summary>
    /// <param name="kind">What happens.</param>
    /// <param name="node">To whom.</param>
    /// <param name="length">How long it lasts.</param>
    /// <param name="dose">See <see cref="Fault"/>.</param>
    /// <param name="seen">Looks whether it happened, while it lasts.</param>
    /// <param name="last">Looks what came of it, before anything is undone.</param>
    /// <param name="cancellation">Ends it early.</param>
    public async Task StrikeAsync(
        FaultKind kind, ChaosNode node, TimeSpan length, double dose = 0.5, Func<Task>? seen = null, Func<Task>? last = null,
        CancellationToken cancellation = default)
    {
        say(
            string.Create(CultureInfo.InvariantCulture,
                $"{watch.Elapsed.TotalSeconds,7:F1} s  {kind} on {node.Name} for {length.TotalSeconds:F1} s, dose {dose:F2}"));
        try
        {
            await BeginAsync(kind, node, dose);
            if (seen is not null) await seen();
            await HoldAsync(kind, node, length, dose, cancellation);
            if (last is not null) await last();
        }
        finally
        {
            await EndAsync(kind, node);
        }
    }

    public async Task BeginAsync(FaultKind kind, ChaosNode node, double dose = 0.5)
    {
        switch (kind)
        {
            case FaultKind.KillAgent: node.KillAgent(); break;
            case FaultKind.KillGuard: node.KillGuard(); break;
            case FaultKind.KillNode or FaultKind.PowerLoss: node.KillAll(); break;
            case FaultKind.KillPostmaster: node.KillPostmaster(); break;
            case FaultKind.StopAgent: node.SignalAgent(ProcessControl.SigStop); break;
            case FaultKind.FreezeNode: node.Freeze(); break;
            case FaultKind.RestartAgent:
                node.SignalAgent(ProcessControl.SigTerm);
                await Wait.UntilAsync($"the agent of {node.Name} to end", () => !node.AgentRuns);
                break;
            case FaultKind.SlowLink: cluster.Network.Slow(node.Number); break;
            case FaultKind.LossyLink: cluster.Network.Lose(node.Number, 30); break;
            case FaultKind.FullData: node.DataDisk.Fill(); break;
            case FaultKind.FullRaft: node.RaftDisk.Fill(); break;
            case FaultKind.KillAgentAndGuard:
                await UnwatchAsync(node);
                node.KillAgentAndGuard();
                break;
            case FaultKind.StopGuard: node.SignalGuard(ProcessControl.SigStop); break;
            case FaultKind.StopAgentAndGuard:
                await UnwatchAsync(node);
                node.SignalAgentAndGuard(ProcessControl.SigStop);
                break;
            case FaultKind.Reboot or FaultKind.RebootAlone:
                await UnwatchAsync(node);
                if (kind == FaultKind.RebootAlone) CutLinks(FaultKind.Isolate, node.Number);
                node.Reboot();
                node.StartForeignPostgres();
                break;
            case FaultKind.FullVolatile: node.FillVolatile(); break;
            case FaultKind.RemoveVolatile: node.RemoveVolatile(); break;
            case FaultKind.FewDescriptors: node.LimitDescriptors((int)(dose * 8)); break;
            case FaultKind.LittleMemory: node.LimitMemory((int)(dose * 4 * 1024 * 1024)); break;
            case FaultKind.IdleConnections:
                crowd = await Crowd.GatherAsync(IPAddress.Parse(cluster.Network.CrowdAddress), new(IPAddress.Parse(node.Address), 8008),
                    500 + (int)(dose * 4500));
                say($"            {crowd.Count} connections");
                break;
            case FaultKind.SwitchFailsafe: await SwitchFailsafeAsync(); break;
            case FaultKind.Replace: await ReplaceAsync(node, dose); break;
            default: CutLinks(kind, node.Number); break;
        }
    }

    public async Task EndAsync(FaultKind kind, ChaosNode node)
    {
        healed.Restart();
        cluster.Network.Heal();
        foreach (Network.Disk disk in node.Disks) disk.Free();
        node.LiftLimits();
        crowd?.Dispose();
        crowd = null;
        if (kind == FaultKind.StopAgent) node.SignalAgent(ProcessControl.SigCont);
        if (kind == FaultKind.StopGuard) node.SignalGuard(ProcessControl.SigCont);
        if (kind == FaultKind.StopAgentAndGuard)
        {
            node.SignalAgentAndGuard(ProcessControl.SigCont);
            Watched(ThawLimit);
        }
        if (kind == FaultKind.FreezeNode)
        {
            long thawed = Ledger.Now;
            node.Thaw();
            ledger.Add(new Thaw(node.Name, new(thawed, Ledger.Now + (long)ThawLimit.TotalNanoseconds)));
        }
        // As the service manager would; an agent also ends by itself, for example when its Raft disk is full.
        foreach (ChaosNode any in cluster.Nodes) StartAgent(any);
        if (kind == FaultKind.Replace)
        {
            await cluster.AddAsync(node);
            // Until then it could not become whole.
            healed.Restart();
        }
    }

    private bool Fail(ChaosNode node)
    {
        if (!node.LosePower()) say("            killed only: no disks that can lose power");
        return false;
    }

    private async Task HoldAsync(FaultKind kind, ChaosNode node, TimeSpan length, double dose, CancellationToken cancellation)
    {
        var held = Stopwatch.StartNew();
        bool powered = true;
        while (length - held.Elapsed is { Ticks: > 0 } left)
        {
            TimeSpan step = TimeSpan.FromMilliseconds(500);
            await Task.Delay(left < step ? left : step, cancellation);
            switch (kind)
            {
                case FaultKind.FullData: node.DataDisk.Fill(); break;
                case FaultKind.FullRaft:
                    node.RaftDisk.Fill();
                    StartAgent(node);
                    break;
                case FaultKind.FullVolatile:
                    node.FillVolatile();
                    StartAgent(node);
                    break;
                case FaultKind.RemoveVolatile or FaultKind.FewDescriptors or FaultKind.LittleMemory or FaultKind.IdleConnections or FaultKind.Replace:
                    // What the product does not survive is started again by the service manager.
                    foreach (ChaosNode any in cluster.Nodes) StartAgent(any);
                    break;
                case FaultKind.PowerLoss when powered && held.Elapsed >= length * dose: powered = Fail(node); break;
                case FaultKind.Reboot or FaultKind.RebootAlone when held.Elapsed >= length * dose: StartAgent(node); break;
            }
        }
    }

    private void StartAgent(ChaosNode node)
    {
        if (node.AgentRuns) return;
        node.Start();
        if (unwatched?.Node == node) Watched(StartLimit);
    }

    /// <summary>Nothing will be able to fence the node. Until its lease is over nobody else may write, and that is judged like everything else.</summary>
    private async Task UnwatchAsync(ChaosNode node)
    {
        long asked = Ledger.Now;
        unwatched = (node, asked + (long)(await node.LeaseSecondsLeftAsync() * 1e9));
    }

    private void Watched(TimeSpan within)
    {
        if (unwatched is { } time) ledger.Add(new Unwatched(time.Node.Name, new(time.Since, Ledger.Now + (long)within.TotalNanoseconds)));
        unwatched = null;
    }

    private async Task SwitchFailsafeAsync()
    {
        bool on = await cluster.IsFailsafeAsync() == false;
        bool done = await cluster.PatchAsync($$"""{ "failsafe_mode": {{(on ? "true" : "false")}} }""");
        say($"            failsafe mode is {(done ? "" : "perhaps ")}{(on ? "on" : "off")}");
    }

    /// <summary>
    /// Removed, emptied and added again, with something wrong at another node meanwhile; what could not be done so is done when it is healed.
    /// </summary>
    private async Task ReplaceAsync(ChaosNode node, double dose)
    {
        node.KillAll();
        ChaosNode other = cluster[node.Number % cluster.Nodes.Count + 1];
        switch (dose)
        {
            case < 0.33: cluster.Network.Lose(other.Number, 30); break;
            case < 0.66: cluster.Network.Slow(other.Number); break;
            default: other.KillAgent(); break;
        }
        await cluster.RemoveAsync(node);
        cluster.Forget(node);
        StartAgent(node);
        say($"            {node.Name} is removed");
    }

    private void CutLinks(FaultKind kind, int node)
    {
        int nodes = cluster.Nodes.Count;
        int Next(int from, int steps) => (from - 1 + steps) % nodes + 1;
        for (int other = 1; other <= nodes; other++)
        {
            switch (kind)
            {
                case FaultKind.Isolate when other != node: Both(node, other); break;
                case FaultKind.Deaf when other != node: cluster.Network.Cut(other, node); break;
                case FaultKind.Mute when other != node: cluster.Network.Cut(node, other); break;
                case FaultKind.CutLog when other != node:
                    cluster.Network.CutLog(node, other);
                    cluster.Network.CutLog(other, node);
                    break;
                case FaultKind.CutAllLogs:
                    for (int from = 1; from <= nodes; from++)
                        if (from != other) cluster.Network.CutLog(from, other);
                    break;
                case FaultKind.Ring: cluster.Network.Cut(other, Next(other, nodes > 3 ? 2 : 1)); break;
                case FaultKind.Halves when other != node && other != Next(node, 1):
                    Both(node, other);
                    Both(Next(node, 1), other);
                    break;
            }
        }
    }

    private void Both(int one, int other)
    {
        cluster.Network.Cut(one, other);
        cluster.Network.Cut(other, one);
    }

    private async Task<ChaosNode> FindAsync(Fault fault)
    {
        ChaosNode? found = fault.Target switch
        {
            Target.Primary => await cluster.FindLeaderAsync(),
            Target.RaftLeader => await cluster.FindRaftLeaderAsync(),
            _ => null,
        };
        return found ?? cluster[fault.Node];
    }
}
