using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench.Load;

/// <summary>Rolling restarts beside plain switchovers, as pgbench sees them through PgBouncer and HAProxy with the shipped files.</summary>
internal sealed class RollingRestartTable(Workplace workplace, int rollouts, int scale)
{
    private const string Switchover = "Switchover", Raised = "Rolling restart, raised limit", Lowered = "Rolling restart, lowered limit";
    private readonly PooledLoad load = new(workplace);
    private readonly List<(string Row, double[] Gaps, bool HasFailed)> runs = [];

    /// <summary>Returns whether no statement failed.</summary>
    public async Task<bool> PrintAsync(CancellationToken cancellation)
    {
        await using var cluster = new PatroniRaftCluster(workplace, load.Plan, "tcp");
        var scenarios = new LoadScenarios(cluster, workplace);
        await scenarios.BootstrapAsync();
        await scenarios.FillAsync(scale).WaitAsync(cancellation);
        await load.StartProxiesAsync(cluster);
        var connections = 50;
        for (var i = 0; i < rollouts; i++)
        {
            await MeasureAsync(cluster, Switchover, primary =>
                ManagedCluster.SwitchoverAsync(primary, cluster.Nodes[cluster.NumberOf(primary) % cluster.Nodes.Count])).WaitAsync(cancellation);
            await MeasureAsync(cluster, Raised, primary => RollAsync(primary, ++connections)).WaitAsync(cancellation);
            if (i % 4 == 0) await MeasureAsync(cluster, Lowered, primary => RollAsync(primary, --connections)).WaitAsync(cancellation);
        }

        Print();
        return !runs.Exists(static run => run.HasFailed);
    }

    private static async Task RollAsync(NodeAddress primary, int connections)
    {
        await ManagedCluster.ConfigureAsync(primary,
            new() { ["postgresql"] = new JsonObject { ["parameters"] = new JsonObject { ["max_connections"] = connections } } });
        var url = $"http://{primary.Api}/operations";
        var started = await Rest.SendAsync(HttpMethod.Post, url,
            new JsonObject { ["kind"] = "rolling-restart", ["parameters"] = new JsonObject { ["pending"] = true, ["drain"] = 0 } });
        if (started.Status != 202) throw new InvalidOperationException($"The rolling restart was refused: {started}");
        var ended = await Wait.ForAsync("the rolling restart to end", async () =>
            (await Rest.SendAsync(HttpMethod.Get, $"{url}/{started.Json!["operation"]!["id"]}")).Json is { } now && now["ended"] is not null ? now : null);
        if ((string?)ended["status"] != "succeeded") throw new InvalidOperationException($"The rolling restart failed: {ended["result"]}");
    }

    private async Task MeasureAsync(ManagedCluster cluster, string row, Func<NodeAddress, Task> change)
    {
        var (gaps, hasFailed) = await load.MeasureAsync(cluster, row, change);
        runs.Add((row, gaps, hasFailed));
    }

    private void Print()
    {
        double Median(string row, int gap) => runs.Where(run => run.Row == row).Select(run => run.Gaps[gap]).Order().ToArray() is var all
            ? (all[(all.Length - 1) / 2] + all[all.Length / 2]) / 2
            : 0;
        Console.WriteLine($"{Report.Heading(workplace)}. Load is pgbench at scale {scale} with 4 clients, through PgBouncer and HAProxy.\n");
        Console.WriteLine("| Change | Runs | Runs with a failed statement | Longest pause, median | Against a switchover | Maximum | Second longest pause, median |");
        Console.WriteLine("|---|---|---|---|---|---|---|");
        foreach (var row in runs.GroupBy(static run => run.Row))
        {
            Console.WriteLine($"| {row.Key} | {row.Count()} | {row.Count(static run => run.HasFailed)} | {Median(row.Key, 0):0.00} s "
                + $"| {Median(row.Key, 0) / Median(Switchover, 0):0.00} | {row.Max(static run => run.Gaps[0]):0.00} s | {Median(row.Key, 1):0.00} s |");
        }
    }
}
