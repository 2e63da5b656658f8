using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Patroni.Raft.Bench.Profile;

namespace Patroni.Raft.Bench.Upgrade;

/// <summary>Major upgrades of a cluster from <c>init</c> over a limited link, beside a bare <c>pg_upgrade --link</c>.</summary>
internal sealed partial class UpgradeTable(Workplace workplace, string newPrograms, int megabits)
{
    private readonly List<Run> runs = [];

    private sealed record Run(UpgradeContent Content, double Bare, double Pause, double Estimate, long SentBytes, bool HasFailed);

    /// <summary>Returns whether no statement failed, and no commit was lost.</summary>
    public async Task<bool> PrintAsync(UpgradeContent[] contents, int repetitions, CancellationToken cancellation)
    {
        var to = VersionNumber().Match(await Shell.MustAsync(Path.Combine(newPrograms, "postgres"), ["--version"])).Value;
        foreach (var content in Enumerable.Range(0, repetitions).SelectMany(_ => contents))
        {
            runs.Add(await MeasureAsync(content, to).WaitAsync(cancellation));
            Console.Error.WriteLine($"{DateTime.Now:HH:mm:ss.fff} {runs[^1]}");
        }

        Console.WriteLine($"{Report.Heading(workplace)}, upgraded to {to}. The primary sends at most {megabits} Mbit/s.\n");
        Console.WriteLine("| Databases | Relations | Table data | Runs | Bare `pg_upgrade` | Write pause | Against the bare run "
            + "| Estimate against the pause | Sent to a standby | Runs with a failed statement |");
        Console.WriteLine("|---|---|---|---|---|---|---|---|---|---|");
        foreach (var row in runs.GroupBy(static run => run.Content))
        {
            double Median(Func<Run, double> figure) =>
                row.Select(figure).Order().ToArray() is var all ? (all[(all.Length - 1) / 2] + all[all.Length / 2]) / 2 : 0;
            string Range(Func<Run, double> figure) => $"{Median(figure):0.00} ({row.Min(figure):0.00} to {row.Max(figure):0.00})";
            Console.WriteLine($"| {row.Key.Databases} | {row.Key.Relations} | {row.Key.Megabytes} MB | {row.Count()} "
                + $"| {Median(static run => run.Bare):0.0} s | {Median(static run => run.Pause):0.0} s "
                + $"| {Range(static run => run.Pause / run.Bare)} | {Range(static run => run.Estimate / run.Pause)} "
                + $"| {Median(static run => run.SentBytes) / 1e6:0.0} MB | {row.Count(static run => run.HasFailed)} |");
        }

        return !runs.Exists(static run => run.HasFailed);
    }

    private async Task<Run> MeasureAsync(UpgradeContent content, string to)
    {
        using var cluster = new GuideCluster(workplace, $"upgrade-{runs.Count + 1}");
        await cluster.StartAsync();
        var proxy = new GeneratedProxy(cluster);
        await proxy.StartAsync();
        await using var writer = new Writer([proxy.ConnectionString], TimeSpan.FromMilliseconds(10));
        // The cluster, its proxy and its client share the processors with both upgrades.
        var bare = await new BareUpgrade(workplace.PostgresBin, newPrograms).MeasureAsync(content);
        var primary = await FillAsync(cluster, content);
        cluster.Hosts.Network.Limit(ProfileHosts.NumberOf(primary), megabits);

        var (since, failed) = (Stopwatch.GetTimestamp(), writer.Failed);
        var printed = await cluster.RunAsync(primary, "upgrade", "--to", to, "--bin-dir", newPrograms, "--force");
        await writer.MoreAsync(100);
        await writer.StopAsync();
        var lost = writer.AcknowledgedRows.Except(await primary.SqlAsync<long[]>("SELECT array(SELECT id FROM written)"));
        var sent = cluster.Nodes.SelectMany(static node => ManifestSize().Matches(File.ReadAllText(node.Log))).First();
        return new(content, bare.TotalSeconds, writer.LongestGapSince(since).TotalSeconds, Number(Estimate().Match(printed)),
            Number(sent), writer.Failed > failed || lost.Any());
    }

    /// <summary>Returns the primary, once the standbys and the archive have all of the content.</summary>
    private static async Task<HarnessNode> FillAsync(GuideCluster cluster, UpgradeContent content)
    {
        var primary = await cluster.HealthyAsync();
        foreach (var statement in content.Statements()) await primary.SqlAsync(statement);
        await GuideCluster.CatchUpAsync(primary);
        foreach (var node in cluster.Nodes) await node.SqlAsync("CHECKPOINT");
        await BareUpgrade.SyncAsync();
        return await cluster.HealthyAsync();
    }

    private static long Number(Match match) => long.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture);

    [GeneratedRegex(@"\d+")]
    private static partial Regex VersionNumber();

    [GeneratedRegex(@"estimated write pause: (\d+) s")]
    private static partial Regex Estimate();

    [GeneratedRegex(@"upgrade manifest of (\d+) bytes")]
    private static partial Regex ManifestSize();
}
