namespace Patroni.Raft.Bench.Load;

/// <summary>The run counts and the size of <c>--only switchover</c>. The usage text describes them.</summary>
internal sealed record SwitchoverOptions(int IdleSwitchovers, int Switchovers, int BaselineRuns, int Scale);

/// <summary>Measures the write outages of switchovers, idle and under load, and prints the table.</summary>
internal sealed class SwitchoverTable(Workplace workplace, IReadOnlyList<SystemUnderTest> systems, SwitchoverOptions options)
{
    private const string Idle = "Idle", UnderLoad = "Under load";
    private const int WalMib = 16;

    private static readonly ClusterPlan Plan = new(Timing.PatroniLowest)
    {
        Adjust = static (_, settings) =>
        {
            settings["postgresql"]!["parameters"]!["shared_buffers"] = "1GB";
            // The default of both systems. Under load, replicas exceed it for moments.
            settings["bootstrap"]!["dcs"]!["maximum_lag_on_failover"] = 1 << 20;
        },
    };

    private readonly List<(string Row, SystemUnderTest System, LoadRun Run)> runs = [];

    /// <summary>Returns whether every run of patroni-raft succeeded without losing a row.</summary>
    public async Task<bool> PrintAsync(CancellationToken cancellation)
    {
        try
        {
            await MeasureAsync(Idle, [.. systems.Except([SystemUnderTest.Patroni])], options.IdleSwitchovers, cancellation);
            foreach (var system in systems)
            {
                int Count(int wanted) => system == SystemUnderTest.PatroniRaft ? wanted : Math.Min(wanted, options.BaselineRuns);
                if (system == SystemUnderTest.Patroni) await MeasureAsync(Idle, [system], Count(options.IdleSwitchovers), cancellation);
                await MeasureAsync(UnderLoad, [system], Count(options.Switchovers), cancellation);
            }
        }
        finally
        {
            Print();
        }

        return runs.TrueForAll(static one => one.System != SystemUnderTest.PatroniRaft || one.Run is { Failure: null, Lost: 0 });
    }

    /// <summary>Starts a cluster for each system and switches them over in turn, because the speed of a machine drifts.</summary>
    private async Task MeasureAsync(string row, SystemUnderTest[] together, int count, CancellationToken cancellation)
    {
        if (count == 0) return;
        ManagedCluster[] clusters = [.. together.Select(system => ManagedCluster.Of(system, workplace, Plan))];
        LoadScenarios[] scenarios = [.. clusters.Select(cluster => new LoadScenarios(cluster, workplace))];
        try
        {
            foreach (var scenario in scenarios)
            {
                await scenario.BootstrapAsync().WaitAsync(cancellation);
                if (row == UnderLoad) await scenario.FillAsync(options.Scale).WaitAsync(cancellation);
            }

            foreach (var (system, scenario) in Enumerable.Range(0, count).SelectMany(_ => together.Zip(scenarios)))
            {
                var run = await scenario.SwitchoverAsync(row == UnderLoad ? WalMib << 20 : 0).WaitAsync(cancellation);
                runs.Add((row, system, run));
                Console.Error.WriteLine($"{system}, {row}: outage {run.Outage.TotalSeconds:0.000} s, lost {run.Lost} {run.Failure}");
            }
        }
        finally
        {
            foreach (var (system, cluster) in together.Zip(clusters))
            {
                cluster.SaveLogs($"{system}, {row}");
                await cluster.DisposeAsync();
            }
        }
    }

    private void Print()
    {
        Console.WriteLine($"{Report.Heading(workplace)}; {Timing.PatroniLowest}. Load is pgbench at scale {options.Scale} "
            + $"with 4 clients and 1 GB of shared buffers. A switchover follows {WalMib} MiB of WAL.\n");
        Console.WriteLine("| Scenario | System | Succeeded | Outage, median | Maximum | Against PostgreSQL alone "
            + "| All standbys stream again, median | Maximum | Lost rows |\n|---|---|---|---|---|---|---|---|---|");
        foreach (var (row, system) in runs.Select(static one => (one.Row, one.System)).Distinct().Order())
        {
            LoadRun[] all = Runs(row, system);
            var outages = Times(all, static run => run.Outage);
            Console.WriteLine($"| {row} | {Report.NameOf(system, workplace)} | {outages.Count} of {all.Length} | {outages.MedianAndMaximum} "
                + $"| {outages.Against(Times(Runs(row, SystemUnderTest.Postgres), static run => run.Outage))} "
                + $"| {Times(all, static run => run.Rejoin).MedianAndMaximum} | {all.Sum(static run => run.Lost)} |");
        }
    }

    private LoadRun[] Runs(string row, SystemUnderTest system) =>
        [.. runs.Where(one => one.Row == row && one.System == system).Select(static one => one.Run)];

    private static Durations Times(LoadRun[] runs, Func<LoadRun, TimeSpan> time) =>
        new(runs.Where(static run => run.Failure is null).Select(time));
}
