using System.Collections.Concurrent;
using System.Diagnostics;
using Npgsql;
using Patroni.Raft.Bench.Profile;
using Patroni.Raft.Bench.Repository;

namespace Patroni.Raft.Bench.Calls;

/// <summary>Times every command and route on a cluster of a usual size and on a larger one, and prints the table.</summary>
internal sealed class CallTable(Workplace workplace, Sizes usual, int factor)
{
    private readonly Sizes[] sizes = factor == 1 ? [usual] : [usual, usual.Times(factor)];
    private readonly ConcurrentDictionary<(CallRow Row, Sizes Size), CallCost> costs = [];
    private readonly Stopwatch clock = Stopwatch.StartNew();

    /// <summary>Returns whether every call had its effect.</summary>
    /// <param name="beginnings">Selects the scenarios that have a row whose title begins with one of these; null for all.</param>
    /// <param name="cancellation">Ends the measurement. The finished rows are still printed.</param>
    public async Task<bool> PrintAsync(string[]? beginnings, CancellationToken cancellation)
    {
        Catalogue catalogue = await Catalogue.ReadAsync(workplace.PatroniRaft);
        string[] omitted = [.. Omissions.All.SelectMany(static omission => omission.Names)];
        CallRow[] reading = [ReadingRows.Idle, .. ReadingRows.Commands, .. ReadingRows.Routes(catalogue, omitted)];
        CallRow[][] scenarios =
        [
            .. reading.Chunk(1), .. BackupRows.Backups, .. ChangingRows.Configuration, .. ChangingRows.Roles, .. RepairRows.Nodes,
            [.. RepairRows.Restore, BackupRows.Expiry], RepairRows.Rebuild,
        ];
        catalogue.RequireCovered([.. scenarios.SelectMany(static rows => rows)], omitted);

        static bool Has(CallRow[] rows, string beginning) => rows.Any(row => row.Title.StartsWith(beginning, StringComparison.Ordinal));
        if (beginnings?.FirstOrDefault(beginning => !scenarios.Any(rows => Has(rows, beginning))) is { } unknown)
            throw new ArgumentException($"No row begins with '{unknown}'.");
        CallRow[][] chosen = [.. scenarios.Where(rows => beginnings?.Any(beginning => Has(rows, beginning)) ?? true)];
        try
        {
            // After an interruption, bench/run does not wait until a large cluster is removed.
            foreach (Sizes size in sizes) await MeasureAsync(size, chosen, reading).WaitAsync(cancellation);
        }
        finally
        {
            Print([.. chosen.SelectMany(static rows => rows)]);
        }
        return costs.Count == sizes.Length * chosen.Sum(static rows => rows.Length);
    }

    private async Task MeasureAsync(Sizes size, CallRow[][] scenarios, CallRow[] reading)
    {
        var past = new SyntheticPast(size.Wal, size.Backups);
        await using var aged = new AgedProfile(workplace, past, $"commands-{Array.IndexOf(sizes, size) + 1}");
        await aged.StartAsync();
        Tell($"The profile runs. Adding {size}");
        past.Store(aged.Profile.Archive.Repository);
        await Population.AddAsync(aged.Profile, size);
        var cluster = new CallCluster(aged, size);
        bool isSettled = false;
        foreach (CallRow[] scenario in scenarios)
        {
            if (!isSettled) await cluster.SettleAsync();
            isSettled = reading.Contains(scenario[0]);
            foreach (CallRow row in scenario)
            {
                if (!await TryAsync(cluster, row)) break;
            }
        }
    }

    private async Task<bool> TryAsync(CallCluster cluster, CallRow row)
    {
        try
        {
            CallCost cost = costs[(row, cluster.Sizes)] = await cluster.MeasureAsync(row);
            Tell($"{row.Title}: {cost.Elapsed.TotalSeconds:0.000} s, and {cost.Agents.PeakMib:0} MiB in the largest agent");
            return true;
        }
        catch (Exception e) when (e is InvalidOperationException or TimeoutException or IOException or NpgsqlException)
        {
            Tell($"{row.Title} FAILED: {e.Message}");
            return false;
        }
    }

    private void Tell(string text) => Console.Error.WriteLine($"{clock.Elapsed:mm\\:ss} {text}");

    private void Print(CallRow[] rows)
    {
        Console.WriteLine($"{Report.Heading(workplace)}.");
        Console.WriteLine($"The usual cluster has {usual}.");
        if (factor > 1) Console.WriteLine($"The figure after the slash is from a cluster with {factor} times as much of each.");
        Console.WriteLine("\n| Call | Time, ms | Growth | Command's CPU, ms | Command's peak, MiB | Agents' CPU, ms | Largest agent's peak, MiB |");
        Console.WriteLine("|---|---|---|---|---|---|---|");
        foreach (CallRow row in rows)
        {
            CallCost?[] found = [.. sizes.Select(size => costs.GetValueOrDefault((row, size)))];
            string Cell(Func<CallCost, double?> figure) => found.All(cost => cost is not null && figure(cost) is null)
                ? ""
                : string.Join(" / ", found.Select(cost => cost is null ? "failed" : Rounded(figure(cost))));
            string growth = found is [{ } small, { } large] ? $"{large.Elapsed / small.Elapsed:0.0}" : "";
            Console.WriteLine($"| {Label(row.Title)} | {Cell(static cost => cost.Elapsed.TotalMilliseconds)} | {growth} "
                + $"| {Cell(static cost => cost.Command?.Processor.TotalMilliseconds)} | {Cell(static cost => cost.Command?.PeakMib)} "
                + $"| {Cell(static cost => cost.Agents.Processor.TotalMilliseconds)} | {Cell(static cost => cost.Agents.PeakMib)} |");
        }

        Console.WriteLine("\n| Not timed | Reason |\n|---|---|");
        foreach ((string reason, string[] names) in Omissions.All) Console.WriteLine($"| `{string.Join("`, `", names)}` | {reason} |");
    }

    private static string Rounded(double? figure) => figure < 10 ? $"{figure:0.0}" : $"{figure:#,0}";

    /// <summary>A remark in parentheses is not code.</summary>
    private static string Label(string title) => title.Replace(" --force", "", StringComparison.Ordinal).Split('(', ')') switch
    {
        ["", [var first, .. var rest], _] => $"{char.ToUpperInvariant(first)}{rest}",
        [var call, var remark, _] => $"`{call.Trim()}`: {remark}",
        var whole => $"`{whole[0]}`",
    };
}
