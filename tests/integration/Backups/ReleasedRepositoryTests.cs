using Patroni.Raft.IntegrationTests.Api;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The backup repositories in tests/releases, which are of PostgreSQL 15.</summary>
public sealed class ReleasedRepositoryTests
{
    public static TheoryData<string> Archives =>
    [
        .. Directory.EnumerateFiles(Path.Combine(Repository.Root, "tests/releases"), "repository.tar.xz", SearchOption.AllDirectories)
            .Select(static file => Path.GetRelativePath(Repository.Root, file)),
    ];

    [Theory]
    [MemberData(nameof(Archives))]
    public Task Cluster_is_rebuilt_with_its_rows_and_its_timings(string archive) => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode node = cluster["rebuilt"];
        await Shell.MustAsync("tar", "-C", cluster.Root, "-xJf", Path.Combine(Repository.Root, archive));

        await cluster.MustAsync(
        [
            "init", "main", "--production", "--from-repo", $"{cluster.Root}/repository",
            .. node.WitnessOptions, "--port", $"{node.Port}", "--bin-dir", await OtherPostgres.BinariesAsync(15),
        ]);

        Assert.Equal("diff full wal", await node.SqlAsync("SELECT string_agg(stored_in, ' ' ORDER BY stored_in) FROM orders"));
        Assert.Equal(10, (int?)(await node.GetAsync("/config")).Json!["ttl"]);
    });
}
