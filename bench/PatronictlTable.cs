using System.Diagnostics;
using Patroni.Raft.Bench.Profile;

namespace Patroni.Raft.Bench;

/// <summary>Times the commands and the routes that Patroni has too, with both systems on the same cluster.</summary>
internal sealed class PatronictlTable(Workplace workplace)
{
    private const int Repetitions = 5;

    /// <summary>Each call, and a text that it must print.</summary>
    private static readonly (string Call, string Printed)[] Calls =
    [
        ("GET /primary", "running"), ("GET /cluster", "node3"), ("GET /config", "ttl"), ("GET /metrics", "patroni_primary"),
        ("list", "node3"), ("topology", "node3"), ("history", "TL"), ("show-config", "ttl"), ("dsn", "host="),
        ("version main", "node3"),
        ("pause --wait", "paused"), ("resume --wait", "resumed"), ("restart main node3 --force", "Success"),
    ];

    public async Task PrintAsync()
    {
        if (workplace.Patroni.Length == 0) throw new ArgumentException("This mode needs Patroni.");
        using var cluster = new GuideCluster(workplace, "patronictl");
        await cluster.StartAsync();
        ILookup<string, TimeSpan> ours = await MeasureAsync(cluster, workplace.PatroniRaft);
        await new PatroniTakeover(cluster).StartAsync(PatroniTiming.Fastest);
        ILookup<string, TimeSpan> patroni = await MeasureAsync(cluster, workplace.Patroni + "ctl");

        Console.WriteLine($"{Report.Heading(workplace)}\n");
        Console.WriteLine("| Call | Patroni, fastest | Patroni.Raft | Ratio |\n|---|---|---|---|");
        foreach ((string call, _) in Calls)
        {
            Durations theirs = new(patroni[call]), own = new(ours[call]);
            Console.WriteLine($"| `{call}` | {theirs.Milliseconds} | {own.Milliseconds} | {own.Against(theirs)} |");
        }
    }

    private static async Task<ILookup<string, TimeSpan>> MeasureAsync(GuideCluster cluster, string program)
    {
        List<(string Call, TimeSpan Elapsed)> times = [];
        for (int round = 0; round < Repetitions; round++)
        {
            HarnessNode primary = await cluster.HealthyAsync();
            foreach ((string call, string printed) in Calls)
            {
                long start = Stopwatch.GetTimestamp();
                string output = call.Split(' ') switch
                {
                    ["GET", var path] => (await primary.GetAsync(path)).Body,
                    var words => await Shell.MustAsync("env", [.. primary.Prefix, program, "-c", primary.ClusterFile, .. words]),
                };
                times.Add((call, Stopwatch.GetElapsedTime(start)));
                if (!output.Contains(printed, StringComparison.Ordinal)) throw new InvalidOperationException($"{call} printed: {output}");
            }
        }
        return times.ToLookup(static time => time.Call, static time => time.Elapsed);
    }
}
