using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Bench.Load;

/// <summary>The time until a crashed primary streams again after a failover, on an almost empty database.</summary>
internal sealed class RejoinTable(Workplace workplace)
{
    private readonly List<(TimeSpan SinceCrash, TimeSpan SinceReturn, bool WasRewound)> runs = [];

    /// <param name="crashes">The number of runs.</param>
    /// <param name="perCluster">The runs on one cluster. Each adds a segment to pg_wal, which pg_rewind copies as a whole.</param>
    /// <param name="cancellation">Ends the measurement. The finished runs are still printed.</param>
    public async Task PrintAsync(int crashes, int perCluster, CancellationToken cancellation)
    {
        try
        {
            while (runs.Count < crashes) await OnClusterAsync(Math.Min(perCluster, crashes - runs.Count), cancellation);
        }
        finally
        {
            Print(perCluster);
        }
    }

    private async Task OnClusterAsync(int crashes, CancellationToken cancellation)
    {
        await using var cluster = new PatroniRaftCluster(workplace, new(Timing.PatroniUsual) { SynchronousMode = "on" });
        var scenarios = new LoadScenarios(cluster, workplace);
        string[] Incarnations() =>
            [.. cluster.Nodes.Select(static node => File.ReadLines(Path.Combine(node.DataDirectory, DataIncarnation.FileName)).First())];
        try
        {
            await scenarios.BootstrapAsync();
            await cluster.WaitHealthyAsync(TimeSpan.FromSeconds(Wait.Seconds));
            for (var i = 0; i < crashes; i++)
            {
                var before = Incarnations();
                var run = await scenarios.CrashHostAsync().WaitAsync(cancellation);
                if (run.Lost > 0) throw new InvalidOperationException($"{run.Lost} acknowledged rows were lost.");
                runs.Add((run.Rejoin, run.Rejoin - run.Repair, !before.SequenceEqual(Incarnations())));
                Console.Error.WriteLine($"{DateTime.Now:HH:mm:ss.fff} rejoin {run.Rejoin.TotalSeconds:0.00} s{(runs[^1].WasRewound ? ", rewound" : "")}");
            }
        }
        finally
        {
            cluster.SaveLogs($"ours-rejoin{runs.Count}");
        }
    }

    private void Print(int perCluster)
    {
        Console.WriteLine($"{Report.Heading(workplace)}. Synchronous mode, and {Timing.PatroniUsual}. "
            + $"Each cluster has up to {perCluster} crashes.\n");
        Console.WriteLine("| Time until all standbys stream | Runs | Median | Maximum | Maximum against the median |");
        Console.WriteLine("|---|---|---|---|---|");
        Row("From the crash", runs.Select(static run => run.SinceCrash));
        Row("From the return of the host", runs.Select(static run => run.SinceReturn));
        Row("From the return, without pg_rewind", runs.Where(static run => !run.WasRewound).Select(static run => run.SinceReturn));
        Row("From the return, with pg_rewind", runs.Where(static run => run.WasRewound).Select(static run => run.SinceReturn));
    }

    private static void Row(string title, IEnumerable<TimeSpan> times)
    {
        var all = new Durations(times);
        Console.WriteLine($"| {title} | {all.Count} | {all.MedianAndMaximum} | {all.MaximumAgainstMedian} |");
    }
}
