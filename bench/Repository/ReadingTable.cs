using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench.Repository;

/// <summary>What it costs the primary to read a large repository on an S3 mock with latency.</summary>
internal sealed class ReadingTable(Workplace workplace, int segments, int backups)
{
    private const int NewSegments = 10, BaselineProcesses = 8;
    private const string Location = "large";
    private static readonly TimeSpan Latency = TimeSpan.FromMilliseconds(20);
    private readonly SyntheticPast past = new(segments, backups);

    public Task PrintAsync(CancellationToken cancellation) => S3Cluster.UseAsync(workplace, past, async cluster =>
    {
        string repository = await cluster.SetUpAsync(Location);
        await WriteSegmentsAsync(cluster);
        await cluster.Aged.RunAsync(cluster.Primary, "backup", "list");
        past.Store(repository);
        cluster.Mock.Latency = Latency;

        Cost first = await MeasureAsync(cluster, cluster.Primary.AgentId, () => ReadAsync(cluster, retention: backups + 1));
        await WriteSegmentsAsync(cluster);
        Cost next = await MeasureAsync(cluster, cluster.Primary.AgentId, () => ReadAsync(cluster, retention: backups + 2));
        Cost baseline = await MeasureAsync(cluster, null, () => ListEachDirectoryAsync(cluster, repository));

        Console.WriteLine($"{Report.Heading(workplace)}, {Report.FirstLine("pgbackrest", "version")}. "
            + $"{segments:N0} WAL files, {backups} backups and {past.Timelines} timelines.\n");
        Console.WriteLine("| Reading | Requests | Processor time | Duration | Against the baseline |\n|---|---|---|---|---|");
        foreach ((string title, Cost cost) in new[] { ("Baseline", baseline), ("First", first), ("Next", next) })
        {
            Console.WriteLine($"| {title} | {cost.Requests:N0} | {cost.Processor} | {cost.Elapsed.TotalSeconds:0.0} s "
                + $"| {cost.Elapsed / baseline.Elapsed:0.00} |");
        }
    }, cancellation);

    /// <summary>The processor time is that of the agent, and of the programs that it has started.</summary>
    private static async Task<Cost> MeasureAsync(S3Cluster cluster, int? agent, Func<Task> work)
    {
        long Ticks() => agent is { } id ? Processes.CpuTicks(id) : 0;
        (int requests, long ticks, Stopwatch watch) = (cluster.Mock.Requests, Ticks(), Stopwatch.StartNew());
        await work();
        return new(cluster.Mock.Requests - requests, agent is null ? "" : $"{(Ticks() - ticks) / 100.0:0.0} s", watch.Elapsed);
    }

    /// <summary>After a change of the backup settings, the primary computes the whole window, as for <c>backup list</c>.</summary>
    private async Task ReadAsync(S3Cluster cluster, int retention)
    {
        long since = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        await cluster.Aged.Profile.PatchAsync($$"""{ "backup": { "retention": {{retention}} } }""");
        // Each request costs the agent processor time too.
        JsonNode found = await Wait.ForAsync("the reading", async () =>
            (await cluster.Primary.GetAsync("/backups")).Json?["repository"] is { } read && (long)read["read_unix_ms"]! >= since
                && read["backups"]!.AsArray().Count > backups ? read : null,
            cluster.Aged.Profile.Deadline, pauseMs: 500);
        if (found["window"] is not JsonArray { Count: 1 } window || (long)window[0]!["start_unix_ms"]! / 1000 != past.Oldest.ToUnixTimeSeconds() + 1)
            throw new InvalidOperationException($"The reading found the window {found["window"]}.");
    }

    /// <summary>One process for each directory of the archive, without the backups and the history files.</summary>
    private static async Task ListEachDirectoryAsync(S3Cluster cluster, string repository)
    {
        string file = Path.Combine(cluster.Aged.Hosts.Root, "baseline.conf");
        await File.WriteAllLinesAsync(file,
            ["[global]", "repo1-type=s3", $"repo1-s3-bucket={S3Mock.Bucket}", $"repo1-path=/{Location}", .. cluster.Mock.Options]);
        string archive = Directory.GetDirectories($"{repository}/archive/{ProductionProfile.Scope}").Single();
        await Parallel.ForEachAsync(Directory.GetDirectories(archive), new ParallelOptions { MaxDegreeOfParallelism = BaselineProcesses },
            async (directory, _) =>
            {
                string listed = await Shell.MustAsync("pgbackrest", $"--config={file}", "--output=json", "repo-ls",
                    Path.GetRelativePath(repository, directory));
                if (!listed.Contains(".lz4", StringComparison.Ordinal)) throw new InvalidOperationException($"{directory} was listed as {listed}.");
            });
    }

    private static async Task WriteSegmentsAsync(S3Cluster cluster)
    {
        await cluster.Aged.Profile.SwitchWalAsync(NewSegments);
        await cluster.ArchivedAsync();
    }

    private sealed record Cost(int Requests, string Processor, TimeSpan Elapsed);
}
