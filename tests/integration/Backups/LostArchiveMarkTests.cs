using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>PostgreSQL does not flush the marks in archive_status, so a power loss can remove the newest ones.</summary>
public sealed class LostArchiveMarkTests
{
    [Fact]
    public Task Segment_that_lost_its_mark_is_archived_before_it_counts_as_archived() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository);
        await a.ArchiveRowAsync();
        int archiver = int.Parse((await a.SqlAsync("SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'"))!);
        ProcessControl.Signal(archiver, ProcessControl.SigStop);
        await a.SqlAsync("INSERT INTO orders VALUES (2)");
        string segment = (await a.SqlAsync("SELECT pg_walfile_name(pg_switch_wal())"))!;
        await a.CrashAsync();
        File.Delete(Assert.Single(Directory.GetFiles(Path.Combine(a.Data, "pg_wal", "archive_status"), segment + ".ready")));

        a.Start();
        await Wait.UntilAsync("the primary to return", async () => (await a.GetAsync("/primary")).Status == 200);
        await a.ArchiveRowAsync();

        Assert.Single(Directory.GetFiles(repository, segment + "-*", SearchOption.AllDirectories));
    });
}
