using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The recipe for a disaster, followed while the original cluster still runs.</summary>
public sealed class DrillTests
{
    [Fact]
    public Task A_copy_does_not_displace_the_history_of_the_original() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode late, SetupNode drill, SetupNode rebuilt) = (cluster["a"], cluster["late"], cluster["drill"], cluster["new"]);
        string repository = Path.Combine(cluster.Root, "repository");
        string[] rebuild = ["init", "main", "--from-repo", repository];
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        // Only the test decides when the original archives a segment.
        await cluster.SetAsync(a, "postgresql.parameters.archive_timeout=0");
        await cluster.SetUpAsync(a, "--repo", repository, "--retention", "1");
        string first = Directory.GetDirectories(Path.Combine(repository, "backup/main"), "*F").Single();

        await cluster.MustAsync([.. rebuild, .. late.Options]);
        await a.ArchiveRowAsync();
        await cluster.RefusedAsync("choose another path", "backup", "setup", "-c", late.File, "--repo", repository, "--force");
        await late.CrashAsync();

        // While the original is idle, the drill looks like a real disaster.
        await cluster.MustAsync([.. rebuild, .. drill.Options]);
        await cluster.SetUpAsync(drill, "--repo", repository, "--force", "--retention", "1");
        await drill.SqlAsync("DELETE FROM orders");
        await cluster.BackupAsync(drill, "now", "--full");
        Assert.True(Directory.Exists(first), "the drill has expired the backup of the idle original");
        Assert.Contains("backup.inherited", await cluster.WarningsAsync(drill));

        // The original's audit shows that it is alive. After that, not even a mistaken confirmation deletes its backups.
        Assert.Contains("backup.second-writer", await cluster.WarningsAsync(a));
        await Wait.UntilAsync("the drill to notice the original", async () => (await cluster.WarningsAsync(drill)).Contains("backup.second-writer"));
        await cluster.SetAsync(drill, "backup.expire_inherited=true");
        Assert.Contains("no backup was expired", (await cluster.BackupAsync(drill, "now")).Output);
        Assert.True(Directory.Exists(first), "the drill has expired the backup of the original");
        await drill.CrashAsync();

        await a.ArchiveRowAsync();
        await Wait.UntilAsync("the problem in the primary's report", async () => (await a.GetAsync("/cluster")).Body.Contains("backup.second-writer"));
        await cluster.RefusedAsync("another cluster", "backup", "expire", "-c", a.File);
        Assert.Contains($"restored {Path.GetFileName(first)} ", (await cluster.BackupAsync(a, "verify")).Output);
        await a.ArchiveRowAsync();
        await a.CrashAsync();

        await cluster.RefusedAsync("--timeline 1: ", [.. rebuild, .. rebuilt.Options]);
        Printed printed = await cluster.MustAsync([.. rebuild, "--timeline", "1", .. rebuilt.Options]);
        Assert.Contains("leaves out the commits of timeline 2", printed.Error);
        Assert.Equal("3", await rebuilt.SqlAsync("SELECT count(*) FROM orders"));
        await cluster.BackupAsync(rebuilt, "setup", "--repo", repository, "--force", "--retention", "1");
        await cluster.SetAsync(rebuilt, "backup.expire_inherited=true");
        Assert.Contains(Path.GetFileName(first), (await cluster.BackupAsync(rebuilt, "expire")).Output);
        Assert.Equal("", await cluster.WarningsAsync(rebuilt));
    });
}
