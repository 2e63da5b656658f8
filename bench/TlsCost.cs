namespace Patroni.Raft.Bench;

/// <summary>Compares three nodes with and without managed TLS. Both clusters encrypt Raft, and the client uses TLS where it is offered.</summary>
internal static class TlsCost
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    public static async Task PrintAsync(Workplace workplace, TimeSpan idle, int switchovers, CancellationToken cancellation)
    {
        // One after the other, because two clusters would share the pages of the program.
        (Footprint plain, double plainMs) = await MeasureAsync(workplace, usesTls: false, idle, switchovers, cancellation);
        (Footprint tls, double tlsMs) = await MeasureAsync(workplace, usesTls: true, idle, switchovers, cancellation);
        Console.WriteLine($"{Report.Heading(workplace)}; {Timing.OursUsual}; idle for {idle.TotalSeconds} s; {switchovers} switchovers.\n");
        Console.WriteLine("| | plain | managed TLS | ratio |\n|---|---|---|---|");
        Row("Write outage of a switchover, median, ms", plainMs, tlsMs);
        Row("Memory of three idle nodes (PSS), MiB", plain.PssMib, tls.PssMib);
        Row("CPU of three idle nodes, % of a core", plain.CpuPercentOfACore, tls.CpuPercentOfACore);

        static void Row(string title, double without, double with) => Console.WriteLine($"| {title} | {without:0.0} | {with:0.0} | {with / without:0.00} |");
    }

    private static async Task<(Footprint Idle, double SwitchoverMs)> MeasureAsync(
        Workplace workplace, bool usesTls, TimeSpan idle, int switchovers, CancellationToken cancellation)
    {
        await using PatroniRaftCluster cluster = new(workplace, new(Timing.OursUsual) { HasPassword = true }, "tcp");
        cluster.Start();
        await cluster.WaitHealthyAsync(Limit).WaitAsync(cancellation);
        if (usesTls) await cluster.CommandAsync("tls", "enable");

        // As after init and join, the agents start with their certificates.
        await cluster.StopAgentsAsync();
        cluster.Start();
        await cluster.WaitHealthyAsync(Limit).WaitAsync(cancellation);
        Footprint footprint = await Footprint.MeasureAsync(cluster, idle).WaitAsync(cancellation);
        List<double> gaps = [];
        while (gaps.Count < switchovers) gaps.Add((await Scenarios.SwitchoverAsync(cluster).WaitAsync(cancellation)).LongestGap.TotalMilliseconds);
        return (footprint, gaps.Order().ElementAt(switchovers / 2));
    }
}
