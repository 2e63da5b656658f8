using System.Globalization;
using System.Runtime.InteropServices;

namespace Patroni.Raft.Bench.Calls;

/// <summary>Processor time, and the largest resident set in MiB.</summary>
internal readonly record struct Usage(TimeSpan Processor, double PeakMib);

/// <summary>Measures the agents' own processes from its creation on, without the programs that they start.</summary>
internal sealed class AgentMeter
{
    private const string ResetPeak = "5";
    private readonly IReadOnlyList<HarnessNode> nodes;
    private readonly Dictionary<int, TimeSpan> before;

    public AgentMeter(IReadOnlyList<HarnessNode> nodes)
    {
        this.nodes = nodes;
        foreach (int agent in Agents) File.WriteAllText($"/proc/{agent}/clear_refs", ResetPeak);
        before = Agents.ToDictionary(static agent => agent, ProcessorTime);
    }

    private IEnumerable<int> Agents => nodes.Where(static node => node.AgentRuns).Select(static node => node.AgentId);

    /// <summary>The processor time of all agents together, and the peak of the largest one.</summary>
    public Usage Read() => new(
        TimeSpan.FromTicks(Agents.Sum(agent => (ProcessorTime(agent) - before.GetValueOrDefault(agent)).Ticks)),
        Agents.Select(PeakKib).DefaultIfEmpty().Max() / 1024.0);

    private static long PeakKib(int process) => long.Parse(
        File.ReadLines($"/proc/{process}/status").First(static line => line.StartsWith("VmHWM:", StringComparison.Ordinal))[6..^2],
        CultureInfo.InvariantCulture);

    /// <summary>/proc counts in steps of 10 ms, which is longer than most requests take.</summary>
    private static TimeSpan ProcessorTime(int process) =>
        clock_getcpuclockid(process, out int clock) == 0 && clock_gettime(clock, out TimeSpec time) == 0
            ? TimeSpan.FromSeconds(time.Seconds + (time.Nanoseconds / 1e9))
            : throw new InvalidOperationException($"The agent with the process id {process} has ended.");

    [DllImport("libc")]
    private static extern int clock_getcpuclockid(int process, out int clock);

    [DllImport("libc")]
    private static extern int clock_gettime(int clock, out TimeSpec time);

    private readonly record struct TimeSpec(long Seconds, long Nanoseconds);
}
