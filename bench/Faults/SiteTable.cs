using System.Text.Json.Nodes;
using Npgsql;

namespace Patroni.Raft.Bench.Faults;

/// <summary>Write outages in three sites that are 80 ms apart, with a lost site or a cut link that stays in place.</summary>
internal sealed class SiteTable(Workplace workplace, IReadOnlyList<SystemUnderTest> systems, int repetitions)
{
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(80), Limit = TimeSpan.FromSeconds(90), Setup = TimeSpan.FromMinutes(4);
    private static readonly Timing Timing = Timing.PatroniLowest;
    private const string PrimarySite = "primary-site", SharedSite = "primary-and-leader-site", LeaderSite = "leader-site", Link = "link";

    /// <summary>
    /// The site that is lost, or the link between the sites of the primary and of the consensus leader. In the second row, the primary is
    /// first moved to the consensus leader's site.
    /// </summary>
    public static readonly string[] Rows = [PrimarySite, SharedSite, LeaderSite, Link];

    /// <summary>Returns whether this product always resumed its writes, and lost none.</summary>
    public async Task<bool> PrintAsync(string[] faults, CancellationToken cancellation)
    {
        List<string> rows = [];
        bool holds = true;
        foreach (var (nodes, fault, system) in from nodes in (int[])[3, 5] from fault in faults from system in systems select (nodes, fault, system))
        {
            List<(TimeSpan Outage, int Lost)> runs = [];
            for (int run = 0; run < repetitions; run++)
            {
                try
                {
                    runs.Add(await MeasureAsync(system, nodes, fault).WaitAsync(cancellation));
                }
                catch (Exception e) when (e is InvalidOperationException or TimeoutException or NpgsqlException)
                {
                    Console.Error.WriteLine($"{system}, {nodes} nodes, {fault}: {e.Message}");
                }
            }

            holds &= system == SystemUnderTest.Patroni || (runs.Count == repetitions && runs.TrueForAll(static run => run.Lost == 0));
            rows.Add($"| {(nodes == 3 ? "1+1+1" : "2+2+1")} | {fault} | {system} | {runs.Count} of {repetitions} "
                + $"| {new Durations(runs.Select(static run => run.Outage)).MedianAndMaximum} | {runs.Sum(static run => run.Lost)} |");
            Console.Error.WriteLine($"{DateTime.Now:HH:mm:ss} {rows[^1]}");
        }

        Console.WriteLine($"{Report.Heading(workplace)}. Both systems use quorum mode and {Timing}.\n");
        Console.WriteLine("| Layout | Fault | System | Measured | Outage, median | Maximum | Lost commits |\n|---|---|---|---|---|---|---|");
        rows.ForEach(Console.WriteLine);
        return holds;
    }

    /// <summary>The first three hosts are in different sites, because they also run etcd.</summary>
    private static int SiteOf(NodeAddress node) => (node.Name[^1] - '1') % 3;

    private async Task<(TimeSpan Outage, int Lost)> MeasureAsync(SystemUnderTest system, int nodes, string fault)
    {
        bool isPatroni = system == SystemUnderTest.Patroni;
        var plan = new ClusterPlan(Timing)
        { Nodes = nodes, SynchronousMode = "quorum", IsApart = true, Adjust = (node, file) => Adjust(node, file, isPatroni, nodes) };
        await using ManagedCluster cluster = ManagedCluster.Of(system, workplace, plan);
        using var delay = new SiteDelay(cluster.Network, [.. cluster.Nodes.GroupBy(SiteOf).Select(site => site.Select(cluster.NumberOf).ToArray())]);
        NodeAddress[] In(int site) => [.. cluster.Nodes.Where(node => SiteOf(node) == site)];
        cluster.Start();
        NodeAddress primary = await cluster.WaitHealthyAsync(Setup);
        delay.RoundTrip = RoundTrip;
        int far = 0;
        async Task SettleAsync()
        {
            primary = await cluster.WaitHealthyAsync(Setup);
            long expected = isPatroni ? nodes - 1 : nodes - In(SiteOf(primary)).Length;
            await Wait.UntilAsync("the quorum standbys",
                async () => await primary.SqlAsync("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'") is long count && count == expected);
            await Wait.UntilAsync("the consensus leader's place",
                async () => (far = SiteOf(await ConsensusLeaderAsync(cluster, isPatroni))) != SiteOf(primary) || isPatroni);
            await Task.Delay(TimeSpan.FromSeconds(2 * Timing.LoopWaitSeconds));
        }

        await SettleAsync();
        // The primary has a neighbor where the layout allows one.
        NodeAddress wanted = cluster.Nodes.First(node => SiteOf(node) == far == (fault == SharedSite));
        if (SiteOf(primary) != SiteOf(wanted))
        {
            await ManagedCluster.SwitchoverAsync(primary, wanted);
            await SettleAsync();
        }

        await using Outages outages = await Outages.StartAtEveryNodeAsync(cluster);
        await outages.MoreAsync(20);
        foreach (NodeAddress node in In(fault is PrimarySite or SharedSite ? SiteOf(primary) : far))
        {
            int number = cluster.NumberOf(node);
            if (fault != Link) cluster.Network.Unplug(number);
            foreach (int other in fault != Link ? [] : In(SiteOf(primary)).Select(cluster.NumberOf))
            {
                cluster.Network.Cut(number, other);
                cluster.Network.Cut(other, number);
            }
        }

        // A primary can lose its lease long after the fault.
        await Task.Delay(TimeSpan.FromSeconds(fault is PrimarySite or SharedSite ? 1 : Timing.TtlSeconds));
        await outages.WaitSteadyAsync(TimeSpan.FromSeconds(3), Limit);
        (TimeSpan outage, _, int lost) = await outages.FinishAsync();
        return (outage, lost);
    }

    /// <summary>Patroni has no choice by site yet. With two confirmations of four, one comes from another site.</summary>
    private static void Adjust(NodeAddress node, JsonObject file, bool isPatroni, int nodes)
    {
        JsonNode dynamic = file["bootstrap"]!["dcs"]!;
        if (isPatroni)
        {
            dynamic["synchronous_node_count"] = nodes / 2;
            return;
        }

        dynamic["synchronous_cross_site"] = "prefer_remote";
        file["site"] = $"site{SiteOf(node)}";
        file["raft"]!["election_timeout"] = "800ms";
    }

    private static Task<NodeAddress> ConsensusLeaderAsync(ManagedCluster cluster, bool isPatroni) => Wait.ForAsync("a consensus leader", async () =>
    {
        foreach (NodeAddress node in cluster.Nodes.Take(isPatroni ? 3 : cluster.Nodes.Count))
        {
            JsonNode? status = (isPatroni
                ? await Rest.SendAsync(HttpMethod.Post, $"http://{node.EtcdClient}/v3/maintenance/status", new JsonObject())
                : await Rest.SendAsync(HttpMethod.Get, $"http://{node.Api}/patroni")).Json;
            if (isPatroni ? (string?)status?["leader"] is { } id && id == (string?)status["header"]?["member_id"] : (string?)status?["raft"]?["role"] == "leader")
                return node;
        }

        return null;
    });
}
