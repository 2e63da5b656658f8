using System.Diagnostics;
using Patroni.Raft.Bench.Profile;

namespace Patroni.Raft.Bench.Calls;

/// <summary>What one call has cost.</summary>
/// <param name="Elapsed">The wall time.</param>
/// <param name="Command">Null if the call is no command.</param>
/// <param name="Agents">All agents during the call.</param>
internal sealed record CallCost(TimeSpan Elapsed, Usage? Command, Usage Agents);

/// <summary>A populated cluster on which rows are measured.</summary>
internal sealed class CallCluster(AgedProfile aged, Sizes sizes)
{
    private const int EffectSeconds = 60;

    public Sizes Sizes => sizes;

    public AgedProfile Aged => aged;

    public ProductionProfile Profile => aged.Profile;

    /// <summary>The primary at the last <see cref="SettleAsync"/>.</summary>
    public HarnessNode Primary { get; private set; } = null!;

    /// <summary>A voter that was a standby at that time.</summary>
    public HarnessNode Standby => Profile.Nodes.First(node => node != Primary && node.IsVoter);

    /// <summary>When the measurement of the current row began.</summary>
    public DateTimeOffset Began { get; private set; }

    /// <summary>Further words that rows can use, such as a token that an earlier row has printed.</summary>
    public Dictionary<string, string> Placeholders { get; } = [];

    public async Task SettleAsync()
    {
        Primary = await Profile.SettleAsync();
        (Placeholders["PRIMARY"], Placeholders["STANDBY"]) = (Primary.Name, Standby.Name);
        (Placeholders["REPOSITORY"], Placeholders["DIR"]) = (Profile.Archive.Repository, Path.Combine(aged.Hosts.Root, "written"));
        Placeholders["ADDRESS"] = aged.Hosts.Network.ClientAddress;
        Placeholders["FILE"] = Path.Combine(aged.Hosts.Root, "written.tar.gz");
        Placeholders["TOMORROW"] = $"{DateTime.UtcNow.AddDays(1):s}Z";
    }

    public string Fill(string text) => Placeholders.GetValueOrDefault(text, text);

    /// <summary>Splits a command line at its spaces, and replaces the placeholders.</summary>
    public string[] Words(string line) => [.. line.Split(' ').Select(Fill)];

    /// <summary>Runs a command on the primary's host without measuring it.</summary>
    public Task<string> RunAsync(string line) => aged.RunAsync(Primary, Words(line));

    public async Task<CallCost> MeasureAsync(CallRow row)
    {
        if (row.Prepare is { } prepare) await prepare(this);
        Began = DateTimeOffset.UtcNow;
        List<CallCost> costs = [];
        while (costs.Count < row.Repetitions)
        {
            (CallCost cost, string output) = await CallAsync(row);
            await Wait.UntilAsync($"the effect of the output:\n{output}", () => row.Effect(this, output), EffectSeconds);
            costs.Add(cost);
        }
        return costs.OrderBy(static cost => cost.Elapsed).ElementAt(costs.Count / 2);
    }

    private async Task<(CallCost Cost, string Output)> CallAsync(CallRow row)
    {
        var meter = new AgentMeter(Profile.Nodes);
        if (row.Work is { } work)
        {
            long start = Stopwatch.GetTimestamp();
            string output = await work(this);
            return (new(Stopwatch.GetElapsedTime(start), null, meter.Read()), output);
        }
        (HarnessNode node, string[] arguments) = row.Elsewhere?.Invoke(this) ?? (Primary, ["-c", Primary.ClusterFile, .. Words(row.Title)]);
        TimedCommand command = await TimedCommand.RunAsync(aged.Hosts.Root, node, arguments);
        return command.Printed.ExitCode == 0 || (command.Printed.ExitCode == 1 && row.HasFindings)
            ? (new(command.Elapsed, command.Usage, meter.Read()), command.Printed.Output)
            : throw new InvalidOperationException($"{command.Printed}");
    }
}
