using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>From pgBackRest 2.60 on, <c>checksum-page-error</c> makes commands fail for one invalid page.</summary>
public sealed class InvalidPageTests
{
    [Fact]
    public Task One_invalid_page_stops_neither_an_expiry_nor_a_rebuild() => SetupCluster.RunAsync(async cluster =>
    {
        await cluster.UseCurrentProgramsAsync();
        (SetupNode a, SetupNode rebuilt) = (cluster["a"], cluster["rebuilt"]);
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await a.SqlAsync("CREATE TABLE cold WITH (autovacuum_enabled = false) AS SELECT 1 AS id");
        await cluster.SetUpAsync(a, "--repo", repository);
        BackupSteps.FlipBit(Path.Combine(a.Data, (await a.SqlAsync("SELECT pg_relation_filepath('cold')"))!), 8000);
        Assert.Contains("checksum", (await cluster.BackupAsync(a, "now", "--full")).Output);
        string damaged = BackupSteps.FullBackups(repository)[1];

        // The option takes effect, although the differential backup of the command can fail because of it.
        await cluster.TryAsync("backup", "setup", "-c", a.File, "--repo", repository, "--option", "checksum-page-error=y");
        await Wait.UntilAsync("the option", () =>
            File.ReadAllText($"{a.RaftDirectory}/pgbackrest/pgbackrest.conf").Contains("checksum-page-error=y"));
        await cluster.BackupAsync(a, "expire", "--keep", "1", "--release-clean", "--force");
        Assert.Equal([damaged], BackupSteps.FullBackups(repository));
        await a.ArchiveRowAsync();
        await a.CrashAsync();

        await cluster.MustAsync(
            ["init", "main", "--from-repo", repository, "--option", "checksum-page-error=y", .. rebuilt.Options]);
        Assert.Equal("1", await rebuilt.SqlAsync("SELECT count(*) FROM orders"));
    });
}
