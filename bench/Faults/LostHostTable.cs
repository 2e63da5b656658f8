namespace Patroni.Raft.Bench.Faults;

/// <summary>The write outage when the primary's host stops answering. Both systems have the same timing.</summary>
internal sealed class LostHostTable(Workplace workplace, IReadOnlyList<SystemUnderTest> systems)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(Wait.Seconds), Steady = TimeSpan.FromSeconds(1);
    private static readonly Timing Timing = Timing.PatroniLowest;

    public async Task PrintAsync(int repetitions, CancellationToken cancellation)
    {
        List<(SystemUnderTest System, (TimeSpan Outage, int Lost) Result)> runs = [];
        for (int run = 0; run < repetitions; run++)
        {
            // The repetitions spread the fault evenly over loop_wait.
            double phase = (run + 0.5) / repetitions;
            foreach (var system in systems) runs.Add((system, await MeasureAsync(system, phase).WaitAsync(cancellation)));
        }

        Console.WriteLine($"{Report.Heading(workplace)}. Asynchronous replication, and {Timing}.\n");
        Console.WriteLine("| System | Runs | Outage, median | Maximum | Lost rows |\n|---|---|---|---|---|");
        foreach (var row in runs.GroupBy(static run => run.System, static run => run.Result))
        {
            Console.WriteLine($"| {Report.NameOf(row.Key, workplace)} | {row.Count()} "
                + $"| {new Durations(row.Select(static run => run.Outage)).MedianAndMaximum} | {row.Sum(static run => run.Lost)} |");
        }
    }

    private async Task<(TimeSpan Outage, int Lost)> MeasureAsync(SystemUnderTest system, double phase)
    {
        await using var cluster = ManagedCluster.Of(system, workplace, new(Timing) { IsApart = true });
        cluster.Start();
        var primary = await cluster.WaitHealthyAsync(Limit);
        await Task.Delay(TimeSpan.FromSeconds(Timing.LoopWaitSeconds * phase));
        await using var writer = await Outages.StartAtEveryNodeAsync(cluster);
        await writer.WaitSteadyAsync(Steady, Limit);
        cluster.CutOff(primary);
        await writer.WaitSteadyAsync(Steady, Limit);
        var (outage, _, lost) = await writer.FinishAsync();
        return (outage, lost);
    }
}
