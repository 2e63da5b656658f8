using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Cluster;

namespace Patroni.Raft.ChaosTests.HostLoss;

internal enum Work
{
    Switchover,
    RestartPrimary,
    RestartStandby,
    StopPrimaryService,
    StopStandbyService,
    RollingRestart,
    RollingReboot,
    ShutDownAll,
    StopAndStartCluster,
    RestartAgent,
    InterruptPrimary,
    InterruptStandby,
    Replacement,
    RemovalAndJoin,
}

/// <summary>One planned work, during which a seeded host is lost at a seeded time. All other hosts return.</summary>
internal sealed class HostLossTrial(ProductionCluster production, ChaosNode primary, Random random)
{
    private readonly ChaosCluster cluster = production.Cluster;
    private readonly ChaosNode standby = random.GetItems([.. production.Cluster.DataNodes.Except([primary])], 1)[0];

    /// <summary>The standbys that the primary may drop.</summary>
    private readonly HashSet<string> excused = [];

    /// <summary>Commands that may wait for the lost host until it returns.</summary>
    private readonly List<Task> commands = [];
    private volatile bool isHostLost;

    /// <summary>Returns a line for the report, and the findings.</summary>
    public async Task<(string Result, List<string> Findings)> RunAsync(Work work)
    {
        // The loss of the old or the new primary is the most dangerous.
        ChaosNode victim = random.GetItems([primary, standby, .. cluster.Nodes], 1)[0];
        int delayMs = random.Next(DurationMs(work));
        await production.TakeSetChangesAsync();
        Task working = DoAsync(work);
        await Task.Delay(delayMs);
        isHostLost = true;
        production.Lose(victim);
        await working;
        TimeSpan? outage = await production.OutageAsync(
            work == Work.StopAndStartCluster && victim == primary ? ProductionCluster.BoundAfterStart : null);

        SetChange[] changes = await production.TakeSetChangesAsync();
        string? excuse = outage is null ? Excuse(work, victim, changes) : null;
        List<string> findings = [.. changes
            .Where(change => !change.Protects && change.Left.Except([victim.Name, .. excused]).Any())
            .Select(static change => $"{change}, which the operator has not stopped")];
        if (outage is null && excuse is null)
            findings.Add($"no primary in time: {await production.CommandAsync(production.Present[0], "explain")}");
        await production.SettleAsync();
        await Task.WhenAll(commands);
        string role = victim == primary ? "the primary" : victim == standby ? "the chosen standby" : "another host";
        return ($"{work}, {role} {victim.Name} lost after {delayMs} ms: "
            + (outage is { } time ? $"commits after {time.TotalSeconds:F1} s" : excuse ?? "NO PRIMARY"), findings);
    }

    /// <summary>The states that docs/concepts.md lists.</summary>
    private string? Excuse(Work work, ChaosNode victim, SetChange[] changes) =>
        work == Work.RestartAgent && victim == primary ? "the primary was lost during restart-agent"
        : changes is [.., { Protects: false } last] && last.Leader == victim.Name ? "the primary had dropped its last standby"
        : null;

    private int DurationMs(Work work) => work switch
    {
        Work.Switchover or Work.RestartPrimary or Work.RestartAgent => 1_500,
        Work.Replacement or Work.RemovalAndJoin => 15_000,
        Work.RollingRestart or Work.RollingReboot => 3_000 * cluster.Nodes.Count,
        _ => 7_000,
    };

    private Task DoAsync(Work work) => work switch
    {
        Work.Switchover => Send(primary.AskForSwitchoverAsync(standby, seconds: 30)),
        Work.RestartPrimary or Work.RestartStandby => Restart(work == Work.RestartPrimary ? primary : standby),
        Work.StopPrimaryService or Work.StopStandbyService => RebootAsync(work == Work.StopPrimaryService ? primary : standby),
        Work.RollingRestart => RestartInTurn(),
        Work.RollingReboot => RebootInTurnAsync(),
        Work.ShutDownAll => ShutDownAllAsync(),
        Work.StopAndStartCluster => StopAndStartClusterAsync(),
        Work.RestartAgent => Send(production.CommandAsync(standby, "restart-agent", primary.Name, "--force")),
        Work.Replacement => Renew(static renewal => renewal.ReplaceAsync()),
        Work.RemovalAndJoin => Renew(static renewal => renewal.RemoveAndJoinAsync()),
        _ => InterruptAsync(work == Work.InterruptPrimary ? primary : standby),
    };

    private Task Send(Task command)
    {
        commands.Add(command);
        return Task.CompletedTask;
    }

    /// <summary>Only a standby that another can replace may be dropped for its restart.</summary>
    private bool LeavesSetToRestart => cluster.DataNodes.Count > 2;

    private Task Restart(ChaosNode node)
    {
        if (node != primary && LeavesSetToRestart) excused.Add(node.Name);
        return Send(Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", new JsonObject(), seconds: 30));
    }

    private Task Renew(Func<MachineRenewal, Task> procedure)
    {
        excused.Add(standby.Name);
        return Send(procedure(new(production, standby)));
    }

    private Task RestartInTurn()
    {
        if (LeavesSetToRestart) excused.UnionWith(cluster.DataNodes.Select(static node => node.Name));
        return Send(production.CommandAsync(standby, "restart", ProductionProfile.Scope, "--rolling", "--drain", "1", "--force"));
    }

    private async Task RebootAsync(ChaosNode node)
    {
        excused.Add(node.Name);
        await ProductionCluster.StopAsync(node);
        await Task.Delay(TimeSpan.FromSeconds(1));
        production.Start(node);
        await Wait.UntilAsync($"the API of {node.Name}",
            async () => production.IsLost(node) || (await node.GetAsync("/liveness")).Status != 0);
    }

    private async Task RebootInTurnAsync()
    {
        foreach (ChaosNode node in cluster.Nodes.Except([primary]).Append(primary).TakeWhile(_ => !isHostLost))
            await RebootAsync(node);
    }

    private async Task ShutDownAllAsync()
    {
        int[] delaysMs = [.. cluster.Nodes.Select(_ => random.Next(1_000))];
        await Task.WhenAll(cluster.Nodes.Zip(delaysMs, static async (node, delayMs) =>
        {
            await Task.Delay(delayMs);
            await ProductionCluster.StopAsync(node);
        }));
        // The primary's service was stopped too, so a standby that has taken over need not wait for it.
        excused.Add(primary.Name);
        foreach (ChaosNode node in cluster.Nodes) production.Start(node);
    }

    private async Task StopAndStartClusterAsync()
    {
        await Wait.UntilAsync("stop-cluster", () => cluster.PatchAsync("""{ "cluster_stopped": true }"""));
        await Wait.UntilAsync("the servers to stop",
            () => isHostLost || cluster.DataNodes.All(static node => !node.PostgresRuns));
        await Task.Delay(TimeSpan.FromSeconds(1));
        await Wait.UntilAsync("start-cluster", () => cluster.PatchAsync("""{ "cluster_stopped": null }"""));
    }

    private async Task InterruptAsync(ChaosNode node)
    {
        if (node != primary) excused.Add(node.Name);
        cluster.Network.Unplug(node.Number);
        await Task.Delay(TimeSpan.FromSeconds(4));
        if (!production.IsLost(node)) cluster.Network.Plug(node.Number);
    }
}
