using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench;

/// <summary>
/// Measures idle clusters with TLS and SCRAM. The cost of the rehearsals is the processor time of all processes,
/// including PostgreSQL's, above that of a binary without rehearsals.
/// </summary>
internal static class RehearsalCost
{
    private const int Voters = 3, Step = 2;
    private const double LimitPercent = 0.6;

    /// <summary>Each step adds as many logins as the one before it. Logins among all members would add 1.57 times as many.</summary>
    private const double LimitGrowth = 1.25;

    /// <summary>The first round can set hint bits in the catalogs, and PostgreSQL logs a snapshot 15 s after any write.</summary>
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(45);

    /// <summary>Returns whether all limits hold.</summary>
    public static async Task<bool> PrintAsync(Workplace workplace, string baseline, TimeSpan idle, CancellationToken cancellation)
    {
        // At the same time, so that a change in the machine's speed affects both clusters alike.
        Result[] pair = await Task.WhenAll(
            MeasureAsync(workplace with { PatroniRaft = baseline }, 0, idle, cancellation), MeasureAsync(workplace, 0, idle, cancellation));
        Result[] sizes = [pair[1], await MeasureAsync(workplace, Step, idle, cancellation), await MeasureAsync(workplace, 2 * Step, idle, cancellation)];
        Result[] all = [pair[0], .. sizes];

        Console.WriteLine($"{Report.Heading(workplace)}; {Timing.OursUsual}; idle for {idle.TotalSeconds} s.\n");
        Console.WriteLine($"| | 3 voters, baseline | 3 voters | and {Step} non-voters | and {2 * Step} non-voters |\n|---|---|---|---|---|");
        void Row(string title, Func<Result, double> value) =>
            Console.WriteLine($"| {title} | {string.Join(" | ", all.Select(result => $"{value(result):0.##}"))} |");
        Row("CPU per node with PostgreSQL, % of a core", static result => result.Cpu);
        Row("Logins in the cluster", static result => result.Logins);
        Row("WAL, bytes", static result => result.WalBytes);

        double cost = pair[1].Cpu - pair[0].Cpu;
        double growth = (double)(sizes[2].Logins - sizes[1].Logins) / (sizes[1].Logins - sizes[0].Logins);
        Console.WriteLine($"\nCost per node: {cost:0.00} % of a core (limit {LimitPercent}).");
        Console.WriteLine($"Logins of the second step against the first: {growth:0.00} (limit {LimitGrowth}).\n");
        return cost <= LimitPercent && growth <= LimitGrowth && sizes.All(static result => result.WalBytes == 0);
    }

    private static async Task<Result> MeasureAsync(Workplace workplace, int nonVoters, TimeSpan idle, CancellationToken cancellation)
    {
        NodeAddress[] voting = [];
        var plan = new ClusterPlan(Timing.OursUsual)
        {
            Nodes = Voters + nonVoters,
            HasPassword = true,
            ReplicationSlots = 20,
            PollInterval = TimeSpan.FromMilliseconds(500),
            Adjust = (node, settings) => Configure(node, settings, voting),
        };
        await using var cluster = new PatroniRaftCluster(workplace, plan, "tcp");
        voting = [.. cluster.Nodes.Take(Voters)];
        cluster.Start();
        NodeAddress primary = await cluster.WaitHealthyAsync(TimeSpan.FromMinutes(5)).WaitAsync(cancellation);
        await cluster.CommandAsync("tls", "enable");
        await primary.SqlAsync("CREATE DATABASE app");
        await using var session = await primary.OpenAsync();
        async Task<long> WalAsync() => (long)(await session.SqlAsync("SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint"))!;
        await WalAsync();
        IEnumerable<int> Running() => cluster.Nodes.SelectMany(static node => Processes.Find(node.Mark, node.Directory));
        int[] early = [.. Running()];
        await Task.Delay(Settling, cancellation);

        // The time of a short-lived process is added to its parent's.
        int[] lasting = [.. Running().Intersect(early)];
        int Logins() => cluster.Nodes.SelectMany(static node => File.ReadLines(node.PostgresLog))
            .Count(static line => line.Contains("connection authorized", StringComparison.Ordinal));
        var (wal, logins, ticks, watch) = (await WalAsync(), Logins(), lasting.Sum(Processes.CpuTicks), Stopwatch.StartNew());
        await Task.Delay(idle, cancellation);
        return new((lasting.Sum(Processes.CpuTicks) - ticks) / watch.Elapsed.TotalSeconds / plan.Nodes, Logins() - logins, await WalAsync() - wal);
    }

    private static void Configure(NodeAddress node, JsonObject settings, NodeAddress[] voting)
    {
        NonVoterCost.Configure(node, settings, voting);
        Settings.CollectLog(node, settings);
        JsonNode postgres = settings["postgresql"]!, parameters = postgres["parameters"]!;
        postgres["pg_hba"] = new JsonArray("host all all all scram-sha-256", "host replication all all scram-sha-256");
        (parameters["log_connections"], parameters["autovacuum"], parameters["checkpoint_timeout"]) = ("on", "off", "1d");
    }

    private sealed record Result(double Cpu, int Logins, long WalBytes);
}
