using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The recovery window and <c>restore --check</c> announce no time that is known to fail.</summary>
public sealed class HonestWindowTests
{
    [Fact]
    public Task A_segment_that_fails_a_verification_interrupts_the_window_of_every_backup() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository);
        await cluster.BackupAsync(a, "now");
        long before = await CommitAroundAsync(a);
        string segment = await a.ArchiveRowAsync();
        long after = await CommitAroundAsync(a);
        await Shell.MustAsync("truncate", "--size=100", BackupSteps.Stored(repository, segment));

        await cluster.RefusedAsync(segment, "backup", "verify", "-c", a.File);
        await a.SucceedsAsync("full", "gap");
        await cluster.BackupAsync(a, "verify");

        Assert.Equal((true, false), (await CoversAsync(cluster, a, before), await CoversAsync(cluster, a, after)));
        await cluster.RefusedAsync($"could not replay WAL {segment}", Restore(a, after, "--check"));
        await cluster.MustAsync(Restore(a, before, "--force"));
        await cluster.MustAsync("restore", "-c", a.File, "--cancel");

        // A rebuilt cluster has lost the Raft log with the finding.
        SetupNode rebuilt = cluster["rebuilt"];
        await a.CrashAsync();
        await cluster.MustAsync(["init", "main", "--from-repo", repository, .. rebuilt.Options]);
        await cluster.SetUpAsync(rebuilt, "--repo", repository, "--force");
        await cluster.RefusedAsync($"could not replay WAL {segment}", Restore(rebuilt, after, "--check"));
    });

    [Fact]
    public Task A_dropped_tablespace_interrupts_the_window_and_breaks_no_rebuild() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode copy) = (cluster["a"], cluster["copy"]);
        string repository = Path.Combine(cluster.Root, "repository"), space = Path.Combine(cluster.Root, "a space");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository);
        await a.SqlAsync($"CREATE TABLESPACE space LOCATION '{Directory.CreateDirectory(space).FullName}'");
        string record = Path.Combine(a.Configuration.Postgresql!.StateDirectory, "tablespaces-seen");
        await Wait.UntilAsync("the agent to see the tablespace", () => File.Exists(record));
        await a.SqlAsync("DROP TABLESPACE space");
        Directory.Delete(space);
        long later = await CommitAroundAsync(a);

        Assert.False(await CoversAsync(cluster, a, later));
        await cluster.RefusedAsync("needs that directory", Restore(a, later, "--check"));
        Directory.CreateDirectory(space);
        await cluster.MustAsync(Restore(a, later, "--force"));
        await cluster.MustAsync("restore", "-c", a.File, "--cancel");
        await cluster.WarningsAsync(a);
        await a.SucceedsAsync("diff", "schedule");

        Directory.Delete(space);
        await cluster.MustAsync(["init", "main", "--from-repo", repository, "--to", RowHistory.Text(later), .. copy.Options]);
        Assert.Equal("1", await copy.SqlAsync("SELECT count(*) FROM orders"));
    });

    [Fact]
    public Task An_incomplete_backup_serves_the_times_after_a_gap() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository);
        await a.SqlAsync("CREATE TABLE cold AS SELECT 1 AS id; CHECKPOINT");
        File.Delete(Path.Combine(a.Data, (await a.SqlAsync("SELECT pg_relation_filepath('cold')"))!));
        File.Delete(BackupSteps.Stored(repository, await a.ArchiveRowAsync()));
        await cluster.BackupAsync(a, "now", "--full");
        long time = await CommitAroundAsync(a);

        Assert.True(await CoversAsync(cluster, a, time));
        Assert.Contains("public.cold", (await cluster.MustAsync(Restore(a, time, "--force"))).Error);
        await cluster.MustAsync("restore", "-c", a.File, "--cancel");
    });

    private static string[] Restore(SetupNode node, long time, string option) =>
        ["restore", "-c", node.File, "--to", RowHistory.Text(time), option];

    /// <summary>Returns a time between two commits, which have a segment each.</summary>
    private static async Task<long> CommitAroundAsync(SetupNode node)
    {
        await node.ArchiveRowAsync();
        long time = await new RowHistory().MarkAsync();
        await node.ArchiveRowAsync();
        return time;
    }

    private static async Task<bool> CoversAsync(SetupCluster cluster, SetupNode node, long time) =>
        (await cluster.ListAsync(node))["window"]!.AsArray()
            .Any(period => (long)period!["start_unix_ms"]! <= time && time <= (long)period["end_unix_ms"]!);
}
