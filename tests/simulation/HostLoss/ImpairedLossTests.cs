using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>Loses the primary after one standby was impaired. <c>HOST_LOSS=3/Hung</c> selects cases by their names.</summary>
public sealed class ImpairedLossTests(ITestOutputHelper output)
{
    private static readonly string[] Only = Environment.GetEnvironmentVariable("HOST_LOSS")?.Split('/') ?? [];

    [Fact]
    public void A_healthy_standby_takes_over_beside_every_fault() => Run(
        from members in (int[])[3, 2, 5]
        from fault in Impairment.Faults
        from leadMs in (int[])[500, 3_000, ImpairedLoss.ReportedMs]
        from load in Enum.GetValues<Load>()
        select new HostLossCase(members, default) { Impaired = new(fault, leadMs, load) });

    [Fact]
    public void The_prediction_holds_for_every_code_of_the_catalog() => Run(
        from report in Impairment.Reports
        select new HostLossCase(3, default) { Impaired = new(report, ImpairedLoss.ReportedMs, Load.Idle) });

    private void Run(IEnumerable<HostLossCase> all)
    {
        SimResult[] results =
        [
            .. all.Where(static plan => plan.ToString().Split('/').Zip(Only).All(static pair => pair.Second == "*" || pair.First == pair.Second))
                .AsParallel().AsOrdered().Select(static plan => World.Run(
                    SimOptions.Of((ulong)(plan.Members * 100), plot: Plot.HostLoss).With(plan) with { Told = ["none"], SkipsHealing = true })),
        ];
        SimResult[] failed = [.. results.Where(static one => one.Violation is not null)];
        output.WriteLine($"{results.Length} cases, {failed.Length} failed");
        foreach (SimResult one in failed) output.WriteLine($"  {one.Options.HostLoss}: {one.Violation!.Message}");
        if (failed is [var first, ..])
            Assert.Fail($"{failed.Length} cases failed, the first:\n{World.Run(first.Options with { Told = [] }).Report}");
    }
}
