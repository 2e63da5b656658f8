using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Patroni.Raft.Bench.Load;

/// <summary>Major upgrades of three nodes under load, beside a bare <c>pg_upgrade --link</c> with stop and start on a copy of the same data.</summary>
internal sealed partial class UpgradeTable(Workplace workplace, string newPrograms, int repetitions)
{
    private readonly List<Run> runs = [];

    private sealed record Run(
        (int Scale, int Relations) Size, long Bytes, double Estimate, double Bare, double Pause, double Streams, long Sent, bool HasFailed);

    /// <summary>Returns whether no statement failed.</summary>
    public async Task<bool> PrintAsync(int[] scales, int relations, CancellationToken cancellation)
    {
        var to = VersionNumber().Match(await Shell.MustAsync(Path.Combine(newPrograms, "postgres"), ["--version"])).Value;
        foreach (var scale in scales) await MeasureAsync(scale, 0, to).WaitAsync(cancellation);
        if (relations > 0) await MeasureAsync(1, relations, to).WaitAsync(cancellation);
        Console.WriteLine($"{Report.Heading(workplace)}, upgraded to {to}. Load is pgbench with 4 clients, through PgBouncer and HAProxy.\n");
        Console.WriteLine("| Data | Runs | Bare `pg_upgrade` | Write pause | Against the bare run | Longest pause | Stop to first streaming standby "
            + "| Sent to a standby | Runs with a failed statement | Added relations | Estimate | Worst factor of the estimate |\n"
            + "|---|---|---|---|---|---|---|---|---|---|---|---|");
        foreach (var row in runs.GroupBy(static run => run.Size))
        {
            double Median(Func<Run, double> figure) =>
                row.Select(figure).Order().ToArray() is var all ? (all[(all.Length - 1) / 2] + all[all.Length / 2]) / 2 : 0;
            var (bare, pause, bytes) = (Median(static run => run.Bare), Median(static run => run.Pause), Median(static run => run.Bytes));
            Console.WriteLine($"| {bytes / 1e6:0} MB | {row.Count()} | {bare:0.00} s | {pause:0.00} s | {pause / bare:0.00} | {row.Max(static run => run.Pause):0.00} s "
                + $"| {Median(static run => run.Streams):0.00} s | {100 * Median(static run => run.Sent) / bytes:0.00} % | {row.Count(static run => run.HasFailed)} "
                + $"| {row.Key.Relations} | {Median(static run => run.Estimate):0} s "
                + $"| {row.Max(static run => Math.Max(run.Estimate / run.Pause, run.Pause / run.Estimate)):0.00} |");
        }

        return !runs.Exists(static run => run.HasFailed);
    }

    private async Task MeasureAsync(int scale, int relations, string to)
    {
        var load = new PooledLoad(workplace);
        await using var cluster = new PatroniRaftCluster(workplace, load.Plan, "tcp");
        var scenarios = new LoadScenarios(cluster, workplace);
        await scenarios.BootstrapAsync();
        await scenarios.FillAsync(scale);
        await AddRelationsAsync(await cluster.WaitHealthyAsync(TimeSpan.FromMinutes(10)), relations);
        await load.StartProxiesAsync(cluster);
        for (var i = 0; i < repetitions; i++)
        {
            var primary = await cluster.WaitHealthyAsync(TimeSpan.FromMinutes(10));
            var bytes = (long)(await primary.SqlAsync("SELECT sum(pg_database_size(oid))::bigint FROM pg_database"))!;
            var bare = await BareAsync(cluster, primary);
            var standby = cluster.Nodes.First(node => node != primary);
            var (streams, estimate) = (0.0, 0.0);
            var (gaps, hasFailed) = await load.MeasureAsync(cluster, $"Upgrade at scale {scale}, bare {bare:0.000} s", async _ =>
            {
                var upgrade = cluster.CommandAsync("upgrade", "--to", to, "--bin-dir", newPrograms, "--reserve",
                    cluster.Nodes.Last(node => node != primary).Name, "--force");
                async Task UntilAsync(string what, NodeAddress node, Func<JsonNode, bool> condition) => await Wait.UntilAsync(what, async () =>
                    upgrade.IsFaulted || ((await Rest.SendAsync(HttpMethod.Get, $"http://{node.Api}/patroni")).Json is { } status && condition(status)), 600);
                await UntilAsync("the primary to stop", primary, static status => (string?)status["state"] != "running");
                var stopped = Stopwatch.GetTimestamp();
                await UntilAsync("the standby to stream", standby, status =>
                    $"{(int?)status["server_version"] / 10_000}" == to && (string?)status["replication_state"] == "streaming");
                streams = Stopwatch.GetElapsedTime(stopped).TotalSeconds;
                if (!(await upgrade).Contains("upgraded from its own files", StringComparison.Ordinal)) throw new InvalidOperationException(await upgrade);
                estimate = double.Parse(Estimate().Match(await upgrade).Groups[1].Value, CultureInfo.InvariantCulture);
            });
            var sent = ManifestSize().Matches(await File.ReadAllTextAsync(Path.Combine(standby.Directory, "agent.log")))[^1].Groups[1].Value;
            runs.Add(new((scale, relations), bytes, estimate, bare, gaps[0], streams, long.Parse(sent, CultureInfo.InvariantCulture), hasFailed));
            if (i == repetitions - 1) break;
            await cluster.CommandAsync("upgrade", "rollback", "--force");
            await cluster.CommandAsync("upgrade", "finish", "--force");
        }
    }

    /// <summary>Each table has two indexes. pg_dump locks every table and sequence, and the default lock table must suffice.</summary>
    private static async Task AddRelationsAsync(NodeAddress primary, int relations)
    {
        foreach (var tables in Enumerable.Range(0, relations / 3).Chunk(100))
            await primary.SqlAsync(string.Concat(tables.Select(static i => $"CREATE TABLE t{i} (id int PRIMARY KEY, code int UNIQUE);")));
    }

    /// <summary>The seconds from the stop of an idle server to the first answer of the new version.</summary>
    private async Task<double> BareAsync(ManagedCluster cluster, NodeAddress primary)
    {
        var place = Directory.CreateDirectory(Path.Combine(cluster.Directory, "bare")).FullName;
        var (old, made, port) = (Path.Combine(place, "old"), Path.Combine(place, "new"), Ports.Free());
        async Task RunAsync(string programs, string program, params string[] arguments)
        {
            var printed = await Shell.RunAsync("env", ["-C", place, Path.Combine(programs, program), .. arguments], seconds: 1200);
            if (printed.ExitCode != 0) throw new InvalidOperationException($"{program} failed: {printed}");
        }

        Task StartAsync(string programs, string data) =>
            RunAsync(programs, "pg_ctl", "start", "-D", data, "-l", "log", "-o", $"-p {port} -k {place} -c shared_buffers=1GB");
        await RunAsync(workplace.PostgresBin, "pg_basebackup", "-D", old, "--checkpoint=fast", "-d",
            $"host={primary.Host} port={primary.PostgresPort} user=replicator");
        await RunAsync(newPrograms, "initdb", "-D", made, "-U", "postgres", "--data-checksums", "--encoding=UTF8", "--locale=C");
        await StartAsync(workplace.PostgresBin, old);
        await RunAsync(workplace.PostgresBin, "psql", "-X", "-h", place, "-p", $"{port}", "-U", "postgres", "-c", "CHECKPOINT");
        var began = Stopwatch.GetTimestamp();
        await RunAsync(workplace.PostgresBin, "pg_ctl", "stop", "-D", old);
        await RunAsync(newPrograms, "pg_upgrade", "--link", $"--jobs={Math.Min(Environment.ProcessorCount, 8)}", "-U", "postgres",
            "-b", workplace.PostgresBin, "-d", old, "-D", made);
        await StartAsync(newPrograms, made);
        var seconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
        await RunAsync(newPrograms, "pg_ctl", "stop", "-D", made);
        Directory.Delete(place, recursive: true);
        // The deletion and earlier clones must not be written out during the next measurement.
        await Shell.RunAsync("sync", [], seconds: 600);
        return seconds;
    }

    [GeneratedRegex(@"\d+")]
    private static partial Regex VersionNumber();

    [GeneratedRegex(@"estimated write pause: (\d+) s")]
    private static partial Regex Estimate();

    [GeneratedRegex(@"upgrade manifest of (\d+) bytes")]
    private static partial Regex ManifestSize();
}
