namespace Patroni.Raft.Bench;

/// <summary>Compares three nodes with and without managed TLS. Both clusters encrypt Raft, and the client uses TLS where it is offered.</summary>
internal static class TlsCost
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    public static async Task PrintAsync(Workplace workplace, TimeSpan idle, int switchovers, CancellationToken cancellation)
    {
        // Memory is measured for one cluster at a time, because two clusters would share the pages of the program.
        await using PatroniRaftCluster without = new(workplace, new(Timing.OursUsual) { HasPassword = true });
        Footprint plain = await MeasureIdleAsync(without, usesTls: false, idle, cancellation);
        await without.StopAgentsAsync();
        await using PatroniRaftCluster with = new(workplace, new(Timing.OursUsual) { HasPassword = true });
        Footprint tls = await MeasureIdleAsync(with, usesTls: true, idle, cancellation);
        await StartAsync(without, cancellation);

        // The switchovers alternate, so that a change in the machine's speed affects both clusters alike.
        List<double> plainMs = [], tlsMs = [];
        while (tlsMs.Count < switchovers)
        {
            plainMs.Add(await OutageMsAsync(without).WaitAsync(cancellation));
            tlsMs.Add(await OutageMsAsync(with).WaitAsync(cancellation));
        }
        Console.WriteLine($"{Report.Heading(workplace)}; {Timing.OursUsual}; idle for {idle.TotalSeconds} s; {switchovers} switchovers.\n");
        Console.WriteLine("| | plain | managed TLS | ratio |\n|---|---|---|---|");
        foreach ((string name, int rank) in new[] { ("lower quartile", switchovers / 4), ("median", switchovers / 2), ("upper quartile", switchovers * 3 / 4) })
            Row($"Write outage of a switchover, {name}, ms", plainMs.Order().ElementAt(rank), tlsMs.Order().ElementAt(rank));
        Row("Memory of three idle nodes (PSS), MiB", plain.PssMib, tls.PssMib);
        Row("CPU of three idle nodes, % of a core", plain.CpuPercentOfACore, tls.CpuPercentOfACore);

        static void Row(string title, double without, double with) => Console.WriteLine($"| {title} | {without:0.0} | {with:0.0} | {with / without:0.00} |");
    }

    private static async Task<double> OutageMsAsync(PatroniRaftCluster cluster)
    {
        var leader = await cluster.WaitHealthyAsync(Limit);
        await using var writer = await Outages.StartAsync(cluster);
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(2), Limit);
        await ManagedCluster.SwitchoverAsync(leader, cluster.Nodes.First(node => node != leader));
        await cluster.WaitHealthyAsync(Limit);
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
        return (await writer.FinishAsync()).LongestGap.TotalMilliseconds;
    }

    private static async Task<Footprint> MeasureIdleAsync(PatroniRaftCluster cluster, bool usesTls, TimeSpan idle, CancellationToken cancellation)
    {
        await StartAsync(cluster, cancellation);
        if (usesTls) await cluster.CommandAsync("tls", "enable");

        // As after init and join, the agents start with their certificates.
        await cluster.StopAgentsAsync();
        await StartAsync(cluster, cancellation);
        return await Footprint.MeasureAsync(cluster, idle).WaitAsync(cancellation);
    }

    private static async Task StartAsync(PatroniRaftCluster cluster, CancellationToken cancellation)
    {
        cluster.Start();
        await cluster.WaitHealthyAsync(Limit).WaitAsync(cancellation);
    }
}
