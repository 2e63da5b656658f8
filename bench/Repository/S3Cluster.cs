using Patroni.Raft.Bench.Profile;

namespace Patroni.Raft.Bench.Repository;

/// <summary>A running profile, and the S3 mock to which it archives.</summary>
internal sealed record S3Cluster(AgedProfile Aged, S3Mock Mock, HarnessNode Primary)
{
    /// <summary>The complete segments that wait for the archiver.</summary>
    public string[] Waiting =>
    [
        .. Directory.GetFiles(Path.Combine(Primary.DataDirectory, "pg_wal", "archive_status"), new string('?', 24) + ".ready")
            .Select(static mark => Path.GetFileNameWithoutExtension(mark)),
    ];

    public static async Task UseAsync(Workplace workplace, SyntheticPast past, Func<S3Cluster, Task> measure, CancellationToken cancellation)
    {
        await using var aged = new AgedProfile(workplace, past, "s3");
        await using S3Mock mock = await S3Mock.StartAsync(Path.Combine(aged.Hosts.Root, "s3"), aged.Hosts.Network.ClientAddress);
        await aged.StartAsync().WaitAsync(cancellation);
        await measure(new(aged, mock, await aged.Profile.SettleAsync())).WaitAsync(cancellation);
    }

    /// <summary>Moves the cluster to a new path in the bucket, without latency. Returns the directory of that repository.</summary>
    public async Task<string> SetUpAsync(string path, params string[] options)
    {
        Mock.Latency = TimeSpan.Zero;
        string file = Path.Combine(Aged.Hosts.Root, "s3.options");
        await File.WriteAllLinesAsync(file, [.. Mock.Options, .. options]);
        await Aged.RunAsync(Primary, "backup", "setup", "--repo", $"s3://{S3Mock.Bucket}/{path}", "--options-file", file, "--force");
        return Path.Combine(Mock.Root, path);
    }

    public Task ArchivedAsync() => Wait.UntilAsync("an idle archiver", () => Waiting.Length == 0, ProductionProfile.Patience);
}
