using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench;

/// <summary>Compares three voters with five voters and many non-voters: idle CPU per node, and the failover after a host crash.</summary>
internal static class NonVoterCost
{
    private const int Voters = 5;
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(15), Limit = TimeSpan.FromMinutes(5);

    public static async Task PrintAsync(Workplace workplace, int nonVoters, TimeSpan idle, int crashes, CancellationToken cancellation)
    {
        // One after the other, so that neither cluster delays the other's failover.
        Result small = await MeasureAsync(workplace, 3, 0, idle, crashes, cancellation);
        Result large = await MeasureAsync(workplace, Voters, nonVoters, idle, crashes, cancellation);
        Console.WriteLine($"{Report.Heading(workplace)}; {Timing.OursUsual}; idle for {idle.TotalSeconds} s; {crashes} host crashes.\n");
        Console.WriteLine($"| | 3 voters | {Voters} voters and {nonVoters} non-voters | ratio |\n|---|---|---|---|");
        void Row(string title, double three, double many) => Console.WriteLine($"| {title} | {three:0.00} | {many:0.00} | {many / three:0.00} |");
        Row("CPU per node (agent and guard), % of a core", small.Cpu.Average(), large.Cpu.Average());
        Row("CPU per voter, % of a core", small.Cpu.Average(), large.Cpu[..Voters].Average());
        Row("CPU per non-voter, against a voter of three, % of a core", small.Cpu.Average(), large.Cpu[Voters..].Average());
        if (crashes > 0)
        {
            Row("New primary after a host crash, median, s", small.Failovers[crashes / 2], large.Failovers[crashes / 2]);
            Row("New primary after a host crash, maximum, s", small.Failovers[^1], large.Failovers[^1]);
        }

        Console.WriteLine();
    }

    private static async Task<Result> MeasureAsync(
        Workplace workplace, int voters, int nonVoters, TimeSpan idle, int crashes, CancellationToken cancellation)
    {
        NodeAddress[] voting = [];
        var plan = new ClusterPlan(Timing.OursUsual)
        {
            Nodes = voters + nonVoters,
            HasPassword = true,
            ReplicationSlots = 2 * (voters + nonVoters) + 4,
            PollInterval = TimeSpan.FromMilliseconds(500),
            Adjust = (node, settings) => Configure(node, settings, voting),
        };
        await using var cluster = new PatroniRaftCluster(workplace, plan, "tcp");
        voting = [.. cluster.Nodes.Take(voters)];
        foreach (var node in voting) cluster.StartAgent(node);
        // A few clones at a time: all at once would starve the agents of a small machine.
        foreach (var nodes in cluster.Nodes.Chunk(voters))
        {
            foreach (var node in nodes.Except(voting)) cluster.StartAgent(node);
            foreach (var node in nodes) await Wait.UntilAsync($"{node.Name} to run", () => PassesAsync(node, "/health")).WaitAsync(cancellation);
        }

        await cluster.WaitHealthyAsync(Limit).WaitAsync(cancellation);
        await Task.Delay(Settling, cancellation);
        var managers = cluster.ManagerProcesses();
        int[][] processes = [.. cluster.Nodes.Select(node => Processes.Find(node.Mark, node.Directory).Intersect(managers).ToArray())];
        long[] Ticks() => [.. processes.Select(ids => ids.Sum(Processes.CpuTicks))];
        var (before, watch) = (Ticks(), Stopwatch.StartNew());
        await Task.Delay(idle, cancellation);
        double[] cpu = [.. Ticks().Zip(before, (after, earlier) => (after - earlier) / watch.Elapsed.TotalSeconds)];

        List<double> failovers = [];
        for (var i = 0; i < crashes; i++) failovers.Add(await CrashAsync(cluster, voting).WaitAsync(cancellation));
        return new(cpu, [.. failovers.Order()]);
    }

    /// <summary>Seconds from the crash until another voter passes the health check of a primary.</summary>
    private static async Task<double> CrashAsync(ManagedCluster cluster, NodeAddress[] voting)
    {
        var primary = await cluster.WaitHealthyAsync(Limit);
        await Task.Delay(TimeSpan.FromSeconds(5 + (Timing.OursUsual.LoopWaitSeconds * Random.Shared.NextDouble())));
        var watch = Stopwatch.StartNew();
        cluster.CrashHost(primary);
        await Wait.UntilAsync("a new primary", async () =>
            (await Task.WhenAll(voting.Where(node => node != primary).Select(node => PassesAsync(node, "/primary")))).Contains(true));
        var seconds = watch.Elapsed.TotalSeconds;
        cluster.StartAgent(primary);
        await cluster.WaitHealthyAsync(Limit);
        return seconds;
    }

    public static void Configure(NodeAddress node, JsonObject settings, NodeAddress[] voting)
    {
        var parameters = settings["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!;
        parameters["max_wal_senders"] = parameters["max_replication_slots"]!.DeepClone();
        // Every clone starts a new WAL segment, and every replica would keep them all.
        parameters["wal_keep_size"] = "32MB";
        settings["bootstrap"]!["initdb"]!.AsArray().Add(new JsonObject { ["wal-segsize"] = "1" });
        var raft = settings["raft"]!.AsObject();
        if (voting.Contains(node))
        {
            raft["partner_addrs"] = new JsonArray([.. voting.Where(other => other != node).Select(other => (JsonNode)other.Consensus)]);
            return;
        }

        raft.Remove("partner_addrs");
        raft["join"] = new JsonArray([.. voting.Select(voter => (JsonNode)$"http://{voter.Api}")]);
        raft["voter"] = false;
    }

    private static async Task<bool> PassesAsync(NodeAddress node, string check) =>
        (await Rest.SendAsync(HttpMethod.Get, $"http://{node.Api}{check}", seconds: 2)).Status == 200;

    /// <param name="Cpu">Percent of a core for each node, voters first.</param>
    /// <param name="Failovers">Seconds, sorted.</param>
    private sealed record Result(double[] Cpu, double[] Failovers);
}
