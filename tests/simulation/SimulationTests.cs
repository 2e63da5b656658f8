using System.Diagnostics;
using Patroni.Raft.UnitTests;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Runs the core in simulated worlds, of every plot. <c>SIM_SEED=n</c> or <c>SIM_SEED=first-last</c> runs other seeds than
/// the listed ones, of the plot <c>SIM_PLOT</c>.
/// </summary>
public sealed class SimulationTests(ITestOutputHelper output)
{
    private static readonly int[]? OtherSeeds = Environment.GetEnvironmentVariable("SIM_SEED")?.Split('-').Select(int.Parse).ToArray();

    // The table of a plot's rules needs all its seeds, so they are one group.
    private static readonly Series<(Plot Plot, int Seed)> Seeds = new("seed",
        from plot in Enum.GetValues<Plot>() from seed in Enumerable.Range(1, Recorded(plot)) select (plot, seed),
        static one => $"{one.Plot}/{one.Seed}", static one => $"{one.Plot}");

    public static TheoryData<string> Plots => OtherSeeds is null
        ? [.. Seeds.Chosen.Select(static one => $"{one.Plot}").Distinct()]
        : [Environment.GetEnvironmentVariable("SIM_PLOT") ?? nameof(Plot.None)];

    private static int Recorded(Plot plot) => plot switch { Plot.None => 1000, Plot.Sites => 2 * SiteCase.Count, _ => 100 };

    [Theory]
    [Series(nameof(Seeds))]
    [MemberData(nameof(Plots))]
    public void SeedsKeepEveryInvariant(string plotName)
    {
        Plot plot = Enum.Parse<Plot>(plotName);
        int[] seeds = OtherSeeds is null
            ? [.. Seeds.Chosen.Where(one => one.Plot == plot).Select(static one => one.Seed)]
            : [.. Enumerable.Range(OtherSeeds[0], OtherSeeds[^1] - OtherSeeds[0] + 1)];
        (int start, int count) = (seeds[0], seeds.Length);
        var watch = Stopwatch.StartNew();
        List<SimResult> failed = [];
        var decided = new IReadOnlyDictionary<string, int>[count];
        long entries = 0, elections = 0, branches = 0, looks = 0, led = 0, paused = 0, failsafe = 0, thaws = 0, unwatched = 0, heldBack = 0;
        // Without a limit, the thread pool adds threads for as long as a long run lasts, and each holds a world.
        Parallel.For(0, count, new ParallelOptions { MaxDegreeOfParallelism = Environment.ProcessorCount }, index =>
        {
            SimResult result = World.Run(SimOptions.Of((ulong)seeds[index], plot: plot));
            decided[index] = result.Decisions;
            Interlocked.Add(ref entries, result.Entries);
            Interlocked.Add(ref elections, result.Elections);
            Interlocked.Add(ref branches, result.Branches);
            Interlocked.Add(ref looks, result.Looks);
            Interlocked.Add(ref led, result.LooksWithPrimary);
            Interlocked.Add(ref paused, result.LooksPaused);
            Interlocked.Add(ref failsafe, result.LooksFailsafe);
            Interlocked.Add(ref thaws, result.Thaws);
            Interlocked.Add(ref unwatched, result.Unwatched);
            Interlocked.Add(ref heldBack, result.HeldBack);
            if (result.Violation is null) return;
            lock (failed) failed.Add(result);
        });
        output.WriteLine(
            $"{(plot == Plot.None ? "" : $"plot {plot}: ")}{count} seeds from {start} in {watch.Elapsed.TotalSeconds:0.0} s "
            + $"({count * 60 / watch.Elapsed.TotalSeconds:0} a minute): "
            + $"{entries} entries, {elections} elections, {branches} lines of WAL, a primary during "
                + $"{100 * led / Math.Max(1, looks)} % pause during {100 * paused / Math.Max(1, looks)} % and promises during "
                    + $"{100.0 * failsafe / Math.Max(1, looks):0.0} % of the time, "
            + $"{thaws} looks at a thawed host before its guard struck, {unwatched} at one that no agent had found yet and {heldBack} at one whose clocks "
                + $"had stood still, {failed.Count} failed");
        failed.Sort(static (left, right) => left.Options.Seed.CompareTo(right.Options.Seed));
        foreach (IGrouping<string, SimResult> kind in failed.GroupBy(static result => result.Violation!.Invariant))
            output.WriteLine($"({kind.Key}) {kind.Count()}: {string.Join(' ', kind.Take(20).Select(static result => result.Options.Seed))}");
        foreach (SimResult result in failed.Take(30)) output.WriteLine($"seed {result.Options.Seed}: {result.Violation!.Message}");
        Assert.True(failed.Count == 0, failed.Count == 0 ? "" : $"{failed.Count} of {count} seeds failed, the first:\n{failed[0].Report}");
        if ((start, count) == (1, Recorded(plot))) RepositoryFiles.MustBe($"tests/simulation/rules/{plot}.txt", DecisionRecord.Table(decided));
    }
}
