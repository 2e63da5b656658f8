using System.Diagnostics;

namespace Patroni.Raft.Bench;

/// <summary>How long three nodes need from empty directories until both standbys stream, and what they cost at rest.</summary>
internal static class IdleCost
{
    public static async Task PrintAsync(
        Workplace workplace, IReadOnlyList<SystemUnderTest> systems, TimeSpan idle, CancellationToken cancellation)
    {
        Console.WriteLine($"{Report.Heading(workplace)}; {Timing.PatroniLowest}; idle for {idle.TotalSeconds} s.\n");
        Console.WriteLine("| System | Bootstrap | Memory without PostgreSQL (PSS) | CPU use without PostgreSQL |\n|---|---|---|---|");
        foreach (var system in systems)
        {
            await using var cluster = ManagedCluster.Of(system, workplace, new(Timing.PatroniLowest));
            var watch = Stopwatch.StartNew();
            cluster.Start();
            await cluster.WaitHealthyAsync(TimeSpan.FromSeconds(Wait.Seconds)).WaitAsync(cancellation);
            var bootstrap = watch.Elapsed;
            var footprint = await Footprint.MeasureAsync(cluster, idle).WaitAsync(cancellation);
            Console.WriteLine($"| {Report.NameOf(system, workplace)} | {bootstrap.TotalSeconds:0.00} s | {footprint.PssMib:0} MiB "
                + $"| {footprint.CpuPercentOfACore:0.00} % of a core |");
        }
    }
}
