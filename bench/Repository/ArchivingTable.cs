using System.Diagnostics;

namespace Patroni.Raft.Bench.Repository;

/// <summary>How fast a backlog of WAL reaches an S3 mock with latency, with and without the defaults of <c>backup setup</c>.</summary>
internal sealed class ArchivingTable(Workplace workplace, int segments, int repetitions)
{
    private static readonly TimeSpan Latency = TimeSpan.FromMilliseconds(100);

    private static readonly (string Title, string[] Options)[] Setups =
        [("Synchronous, one process", ["archive-async=n", "process-max=1"]), ("Defaults of `backup setup`", [])];

    public Task PrintAsync(CancellationToken cancellation) => S3Cluster.UseAsync(workplace, new(segments: 1, backups: 0), async cluster =>
    {
        List<(string Title, TimeSpan PerSegment)> runs = [];
        // The setups alternate, so that a change in the machine's speed affects both alike.
        foreach ((string title, string[] options) in Enumerable.Repeat(Setups, repetitions).SelectMany(static setups => setups))
        {
            string repository = await cluster.SetUpAsync($"run{runs.Count}", options);
            cluster.Mock.Latency = Latency;
            runs.Add((title, await MeasureAsync(cluster, repository)));
        }

        Console.WriteLine($"{Report.Heading(workplace)}, {Report.FirstLine("pgbackrest", "version")}.\n");
        Console.WriteLine("| Archiving | Time per segment, median | Maximum | Speed against the first row |\n|---|---|---|---|");
        Durations Of(string title) => new(runs.Where(run => run.Title == title).Select(static run => run.PerSegment));
        foreach ((string title, _) in Setups)
            Console.WriteLine($"| {title} | {Of(title).MedianAndMaximum} | {Of(Setups[0].Title).Against(Of(title))} |");
    }, cancellation);

    /// <summary>Fills whole segments while the archiver is suspended. Returns the time that each then takes.</summary>
    private async Task<TimeSpan> MeasureAsync(S3Cluster cluster, string repository)
    {
        await cluster.ArchivedAsync();
        HarnessNode primary = cluster.Primary;
        int archiver = await primary.SqlAsync<int>("SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'");
        Processes.Stop(archiver);
        while (cluster.Waiting.Length < segments)
        {
            await primary.SqlAsync("""
                CREATE TABLE load AS SELECT id, md5(id::text), repeat('x', 200) FROM generate_series(1, 100000) id; DROP TABLE load
                """);
        }
        await ReplicaCheck.CatchUpAsync(primary, [.. cluster.Aged.Profile.Nodes.Except([primary])], ProductionProfile.Patience);

        string[] backlog = cluster.Waiting;
        var watch = Stopwatch.StartNew();
        ProcessControl.Signal(archiver, ProcessControl.SigCont);
        await Wait.UntilAsync("the backlog to be archived", () => !cluster.Waiting.Intersect(backlog).Any(), ProductionProfile.Patience);
        TimeSpan elapsed = watch.Elapsed;
        return backlog.FirstOrDefault(name => !Directory.EnumerateFiles(repository, $"{name}-*", SearchOption.AllDirectories).Any()) is { } missing
            ? throw new InvalidOperationException($"The bucket lacks the segment {missing}.")
            : elapsed / backlog.Length;
    }
}
