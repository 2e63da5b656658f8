using System.Diagnostics;

namespace Patroni.Raft.Bench;

/// <summary>Compares two idle clusters that run at the same time, one of them with a binary without stall probes.</summary>
internal static class ProbeCost
{
    /// <summary>PostgreSQL logs its running transactions up to 25 s after the last write.</summary>
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(35);

    private static readonly ClusterPlan Plan = new(Timing.OursUsual)
    {
        Adjust = (node, settings) =>
        {
            Settings.CollectLog(node, settings);
            // Both write WAL in a new cluster, without any client.
            settings["postgresql"]!["parameters"]!["autovacuum"] = "off";
            settings["postgresql"]!["parameters"]!["checkpoint_timeout"] = "1d";
        },
    };

    public static async Task PrintAsync(Workplace workplace, string baseline, TimeSpan duration, CancellationToken cancellation)
    {
        await using var without = new PatroniRaftCluster(workplace with { PatroniRaft = baseline }, Plan, "tcp");
        await using var with = new PatroniRaftCluster(workplace, Plan, "tcp");
        var results = await Task.WhenAll(MeasureAsync(without, duration), MeasureAsync(with, duration)).WaitAsync(cancellation);
        Console.WriteLine($"{Report.Heading(workplace)}; {Plan.Timing}; idle for {duration.TotalSeconds} s.\n");
        Console.WriteLine("| | without probes | with probes | added |\n|---|---|---|---|");
        foreach (var ((title, before), (_, after)) in results[0].Zip(results[1]))
        {
            Console.WriteLine($"| {title} | {before:0.##} | {after:0.##} | {after - before:0.##;-0.##;0} |");
        }

        Console.WriteLine();
    }

    private static async Task<(string Title, double Value)[]> MeasureAsync(ManagedCluster cluster, TimeSpan duration)
    {
        cluster.Start();
        var primary = await cluster.WaitHealthyAsync(TimeSpan.FromSeconds(Wait.Seconds));
        await using var session = await primary.OpenAsync();
        async Task<long> WalAsync() => (long)(await session.SqlAsync("SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint"))!;
        int Lines() => cluster.Nodes.Sum(node => File.ReadLines(node.PostgresLog).Count());
        // A backend that has exited is counted in its postmaster.
        long All() => cluster.Nodes.SelectMany(node => Processes.Find(node.Mark, node.Directory)).Sum(Ticks);
        long Primary() => ProcessControl.WorkingIn(primary.DataDirectory).Sum(Ticks);

        // The first query can prune catalog pages, which writes WAL.
        await WalAsync();
        await Task.Delay(Settling);
        var (wal, lines, all, postgres, watch) = (await WalAsync(), Lines(), All(), Primary(), Stopwatch.StartNew());
        await Task.Delay(duration);
        var seconds = watch.Elapsed.TotalSeconds;
        return
        [
            ("CPU per node (agent, guard and PostgreSQL), % of a core", (All() - all) / seconds / cluster.Nodes.Count),
            ("CPU of the primary's PostgreSQL, % of a core", (Primary() - postgres) / seconds),
            ("WAL written, bytes", await WalAsync() - wal),
            ("PostgreSQL log lines, all nodes", Lines() - lines),
        ];
    }

    private static long Ticks(int process)
    {
        try
        {
            return Processes.CpuTicks(process);
        }
        catch (IOException)
        {
            // The backend of a probe exited after it was listed.
            return 0;
        }
    }
}
