using Npgsql;

namespace Patroni.Raft.Bench.Load;

/// <summary>The run counts and sizes of <c>--only load</c>. The usage text describes them.</summary>
internal sealed record LoadOptions(
    int IdleSwitchovers, int Switchovers, int Kills, int Bootstraps, int Crashes, int BaselineRuns, int PatroniCrashes, int Scale, int WalMib);

/// <summary>Measures write outages under load and their worst case, and prints the table.</summary>
internal sealed class LoadTable(Workplace workplace, IReadOnlyList<string> systems, LoadOptions options)
{
    private const string Plain = "postgres", Patroni = "patroni", Ours = "ours";

    private static readonly string[] Titles =
    [
        "Switchover, idle", "Switchover under load", "Postmaster killed under load", "Postmaster killed under load, synchronous",
        "Host crash right after bootstrap, synchronous", "Host crash right after a failover, synchronous",
    ];

    private static readonly ClusterPlan LoadPlan = new(Timing.PatroniLowest)
    {
        Adjust = static (_, settings) =>
        {
            settings["postgresql"]!["parameters"]!["shared_buffers"] = "1GB";
            // The default of both systems. Under load, replicas exceed it for moments.
            settings["bootstrap"]!["dcs"]!["maximum_lag_on_failover"] = 1 << 20;
        },
    };

    private readonly List<(Row Row, string System, LoadRun? Run)> runs = [];
    private (Row Row, string System) current;

    private enum Row { IdleSwitchover, Switchover, Kill, SynchronousKill, CrashAfterBootstrap, CrashAfterFailover }

    private IEnumerable<string> Systems => new[] { Plain, Patroni, Ours }.Where(systems.Contains);

    /// <summary>Returns whether every run of patroni-raft succeeded without losing a row.</summary>
    public async Task<bool> PrintAsync(CancellationToken cancellation)
    {
        try
        {
            await IdleAsync([.. Systems.Where(static system => system != Patroni)], [], cancellation);
            foreach (var system in Systems)
            {
                if (system == Patroni) await IdleAsync([Patroni], [], cancellation);
                await UnderLoadAsync(system, cancellation);
                await CrashesAsync(system, cancellation);
            }
        }
        finally
        {
            Print();
        }

        return runs.Where(static one => one.System == Ours).All(static one => one.Run is { Failure: null, Lost: 0 });
    }

    /// <summary>Starts a cluster for each system and switches them over in turn, because the speed of a machine drifts.</summary>
    private async Task IdleAsync(string[] unstarted, Func<Task>[] switchovers, CancellationToken cancellation)
    {
        if (options.IdleSwitchovers == 0) return;
        if (unstarted is [var system, .. var others])
        {
            await OnClusterAsync(system, "idle", LoadPlan, (scenarios, repeat) =>
                IdleAsync(others, [.. switchovers, () => repeat(Row.IdleSwitchover, 1, () => scenarios.SwitchoverAsync(0))], cancellation), cancellation);
            return;
        }

        var count = current.System == Patroni ? Count(Patroni, options.IdleSwitchovers) : options.IdleSwitchovers;
        for (var i = 0; i < count; i++)
        {
            foreach (var switchover in switchovers) await switchover();
        }
    }

    private async Task UnderLoadAsync(string system, CancellationToken cancellation)
    {
        if (options is { Switchovers: 0, Kills: 0 }) return;
        long walBytes = (long)options.WalMib << 20;
        await OnClusterAsync(system, "load", LoadPlan, async (scenarios, repeat) =>
        {
            await scenarios.FillAsync(options.Scale);
            await repeat(Row.Switchover, options.Switchovers, () => scenarios.SwitchoverAsync(walBytes / 4));
            await repeat(Row.Kill, options.Kills, () => scenarios.KillPostmasterAsync(walBytes));
            await scenarios.SynchronizeAsync();
            await repeat(Row.SynchronousKill, options.Kills, () => scenarios.KillPostmasterAsync(walBytes));
        }, cancellation);
    }

    /// <summary>Each crash follows as soon as the cluster has a synchronous standby again. The last new cluster gets the further crashes.</summary>
    private async Task CrashesAsync(string system, CancellationToken cancellation)
    {
        var (bootstraps, crashes) = system == Patroni
            ? (Math.Min(Math.Min(options.Bootstraps, options.PatroniCrashes), 1), options.PatroniCrashes - 1)
            : (Count(system, options.Bootstraps), options.Crashes);
        for (var i = 1; i <= bootstraps; i++)
        {
            var further = i == bootstraps ? crashes : 0;
            await OnClusterAsync(system, $"crash{i}", new(Timing.PatroniUsual) { SynchronousMode = "on" }, async (scenarios, repeat) =>
            {
                await repeat(Row.CrashAfterBootstrap, 1, scenarios.CrashHostAsync);
                await repeat(Row.CrashAfterFailover, further, scenarios.CrashHostAsync);
            }, cancellation);
        }
    }

    private int Count(string system, int wanted) => system == Ours ? wanted : Math.Min(wanted, options.BaselineRuns);

    /// <summary>A run that leaves the cluster broken counts as failed, and ends the runs on that cluster.</summary>
    private async Task OnClusterAsync(string system, string name, ClusterPlan plan,
        Func<LoadScenarios, Func<Row, int, Func<Task<LoadRun>>, Task>, Task> work, CancellationToken cancellation)
    {
        await using ManagedCluster cluster = system switch
        {
            Plain => new PlainCluster(workplace, plan),
            Patroni => new PatroniEtcdCluster(workplace, plan),
            _ => new PatroniRaftCluster(workplace, plan, "tcp"),
        };
        current = (cluster.IsSynchronous ? Row.CrashAfterBootstrap : name == "idle" ? Row.IdleSwitchover : Row.Switchover, system);
        try
        {
            var scenarios = new LoadScenarios(cluster, workplace);
            await scenarios.BootstrapAsync().WaitAsync(cancellation);
            await work(scenarios, async (row, wanted, measure) =>
            {
                current = (row, system);
                for (var i = 0; i < Count(system, wanted); i++)
                {
                    var run = await measure().WaitAsync(cancellation);
                    runs.Add((row, system, run));
                    Tell(system, row, $"outage {run.Outage.TotalSeconds:0.000} s, rejoin {run.Rejoin.TotalSeconds:0.00} s, lost {run.Lost} {run.Failure}");
                }
            }).WaitAsync(cancellation);
        }
        catch (Exception e) when (e is InvalidOperationException or TimeoutException or IOException or NpgsqlException)
        {
            runs.Add((current.Row, current.System, null));
            Tell(current.System, current.Row, $"failed: {e.Message}");
        }
        finally
        {
            SaveLogs(cluster, $"{system}-{name}");
        }
    }

    private static void Tell(string system, Row row, string text) =>
        Console.Error.WriteLine($"{DateTime.Now:HH:mm:ss.fff} {system}, {Titles[(int)row]}: {text}");

    public static void SaveLogs(ManagedCluster cluster, string name)
    {
        var target = Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), "load", name)).FullName;
        foreach (var node in cluster.Nodes)
        {
            foreach (var log in Directory.EnumerateFiles(node.Directory, "*.log", SearchOption.AllDirectories))
                File.Copy(log, Path.Combine(target, $"{node.Name}-{Path.GetFileName(log)}"), overwrite: true);
        }
    }

    private void Print()
    {
        Console.WriteLine($"{Report.Heading(workplace)}. Load is pgbench at scale {options.Scale} with 4 clients and 1 GB of shared buffers. "
            + $"A kill follows {options.WalMib} MiB of WAL, and a switchover a quarter of that. "
            + $"Host crashes use {Timing.PatroniUsual}, and the other rows {Timing.PatroniLowest}.\n");
        Console.WriteLine("| Scenario | System | Outage, median | Outage, maximum | Succeeded | Lost rows | All standbys stream again, median "
            + "| Stream again, maximum |");
        Console.WriteLine("|---|---|---|---|---|---|---|---|");
        foreach (var row in runs.GroupBy(static one => one.Row).OrderBy(static group => group.Key))
        {
            var title = Titles[(int)row.Key];
            foreach (var cell in row.GroupBy(static one => one.System, static one => one.Run).OrderBy(cell => Systems.ToList().IndexOf(cell.Key)))
            {
                LoadRun[] good = [.. cell.OfType<LoadRun>().Where(static run => run.Failure is null)];
                Console.WriteLine($"| {title} | {NameOf(cell.Key)} | {MedianAndMaximum(good.Select(static run => run.Outage))} "
                    + $"| {good.Length} of {cell.Count()} | {cell.Sum(static run => run?.Lost)} | {MedianAndMaximum(good.Select(static run => run.Rejoin))} |");
                title = "";
            }
        }

        Console.WriteLine();
        if ((IdleOutages(Ours), IdleOutages(Plain)) is ({ Count: > 0 } ours, { Count: > 0 } plain))
            Console.WriteLine($"The median idle switchover takes {ours.Against(plain)} times as long as with PostgreSQL alone.\n");
    }

    private Durations IdleOutages(string system) =>
        new(runs.Where(one => one is { Row: Row.IdleSwitchover, Run.Failure: null } && one.System == system).Select(static one => one.Run!.Outage));

    private string NameOf(string system) =>
        system == Plain ? "PostgreSQL alone" : Report.FirstLine(system == Patroni ? workplace.Patroni : workplace.PatroniRaft, "--version");

    private static string MedianAndMaximum(IEnumerable<TimeSpan> times) => new Durations(times).MedianAndMaximum;
}
