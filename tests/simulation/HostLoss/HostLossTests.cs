using System.Collections.Concurrent;
using Patroni.Raft.UnitTests;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>
/// Loses each host after each step of each planned work. Only a run reveals the steps, so a case is a numbered part
/// of the losses. <c>HOST_LOSS=3/Switchover</c> runs one whole work, and <c>HOST_LOSS=3/Switchover/12/0</c> one loss.
/// </summary>
public sealed class HostLossTests(ITestOutputHelper output)
{
    private static readonly string[] Only = Environment.GetEnvironmentVariable("HOST_LOSS")?.Split('/') ?? [];

    /// <summary>A prime, so that each part takes the hosts in turn.</summary>
    private const int PartCount = 31;

    private static readonly Series<int> Parts = new("host-loss", Enumerable.Range(1, PartCount));

    private static readonly ParallelOptions Cores = new() { MaxDegreeOfParallelism = Environment.ProcessorCount };

    [Fact]
    [Series(nameof(Parts))]
    public void One_host_can_be_lost_after_every_step_of_planned_work()
    {
        int[] parts = Parts.Chosen;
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
            HostLossCase[] chosen = [.. all.Where((one, index) => Only is [] ? parts.Contains((index % PartCount) + 1) : IsSelected(one))];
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
        string section = File.ReadAllText(Path.Combine(RepositoryFiles.Root, "docs/concepts.md"))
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
}
