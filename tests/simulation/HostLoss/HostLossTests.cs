using System.Collections.Concurrent;
using System.Globalization;
using Patroni.Raft.UnitTests;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>
/// Loses each host after each step of each planned work. With <c>SIM_SEEDS=n</c>, each work runs only n of its cases,
/// evenly spread. <c>HOST_LOSS=3/Switchover</c> runs one work, and <c>HOST_LOSS=3/Switchover/12/0</c> one case.
/// </summary>
public sealed class HostLossTests(ITestOutputHelper output)
{
    private static readonly string[] Only = Environment.GetEnvironmentVariable("HOST_LOSS")?.Split('/') ?? [];

    private static readonly int Sample =
        int.TryParse(Environment.GetEnvironmentVariable("SIM_SEEDS"), CultureInfo.InvariantCulture, out int count)
            ? count
            : int.MaxValue;

    private static readonly ParallelOptions Cores = new() { MaxDegreeOfParallelism = Environment.ProcessorCount };

    [Fact]
    public void One_host_can_be_lost_after_every_step_of_planned_work()
    {
        List<SimResult> failed = [];
        foreach (HostLossCase work in HostLossCase.Undisturbed.Where(IsSelected))
        {
            SimResult undisturbed = Run(work);
            HostLossCase[] all =
            [
                .. from step in Enumerable.Range(0, undisturbed.HostLoss.Steps + 1)
                   from victim in Enumerable.Range(0, work.DataNodes + work.Witnesses)
                   select work with { Step = step, Victim = victim },
            ];
            HostLossCase[] chosen = [.. Spread([.. all.Where(IsSelected)])];
            ConcurrentBag<SimResult> results = [undisturbed];
            Parallel.ForEach(chosen, Cores, one => results.Add(Run(one)));
            SimResult[] bad = [.. results.Where(static one => one.Violation is not null)
                .OrderBy(static one => one.Options.HostLoss!.Step)];
            failed.AddRange(bad);
            output.WriteLine($"{work}: {chosen.Length} of {all.Length} cases, {bad.Length} failed"
                + string.Concat(results.Select(static one => one.HostLoss.Excuse?.Title).OfType<string>().CountBy(title => title)
                    .Select(static excuse => $"; {excuse.Value}: {excuse.Key}")));
            foreach (SimResult one in bad.Take(3)) output.WriteLine($"  {one.Options.HostLoss}: {one.Violation!.Message}");
        }
        if (failed is [var first, ..])
            Assert.Fail($"{failed.Count} cases failed, the first:\n{World.Run(first.Options with { Told = [] }).Report}");
    }

    [Fact]
    public void The_manual_lists_the_same_exceptions()
    {
        string section = File.ReadAllText(Path.Combine(RepositoryFiles.Root, "docs/safety.md"))
            .Split("\n## The loss of one host\n")[1].Split("\n## ")[0];
        Assert.Equal(UnprotectedState.All.Select(static state => state.Title),
            section.Split('\n').Where(static line => line.StartsWith("| ", StringComparison.Ordinal)).Skip(1)
                .Select(static row => row.Split('|')[1].Trim()));
    }

    /// <summary>All cases of a work share one seed, so that they agree up to the loss.</summary>
    private static SimResult Run(HostLossCase plan)
    {
        SimOptions options = SimOptions.Of((ulong)((plan.Members * 100) + (int)plan.Work), plot: Plot.HostLoss).With(plan);
        return World.Run(options with { Told = ["none"], SkipsHealing = true });
    }

    private static bool IsSelected(HostLossCase plan) =>
        plan.ToString().Split('/').Zip(Only).All(static pair => pair.Second == "*" || pair.First == pair.Second);

    /// <summary>The shift by the index takes the hosts in turn.</summary>
    private static IEnumerable<HostLossCase> Spread(HostLossCase[] all) => all.Length <= Sample
        ? all
        : Enumerable.Range(0, Sample).Select(i => all[((i * (all.Length / Sample)) + i) % all.Length]);
}
