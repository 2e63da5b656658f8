using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The cluster says to which times it can recover, and then recovers to them.</summary>
public sealed class RecoveryWindowTests
{
    [Fact]
    public Task Damaged_pages_late_WAL_and_the_end_of_backups_are_problems() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository"), former = Path.Combine(cluster.Root, "former.json");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await File.WriteAllTextAsync(former, (await a.GetAsync("/config")).Body);
        await a.SqlAsync("CREATE TABLE cold WITH (autovacuum_enabled = false) AS SELECT 1 AS id");
        await cluster.SetUpAsync(a, "--repo", repository, "--retention", "1");
        string clean = Directory.GetDirectories(Path.Combine(repository, "backup/main"), "*F").Single();

        FlipBit(Path.Combine(a.Data, (await a.SqlAsync("SELECT pg_relation_filepath('cold')"))!), 8000);
        await cluster.BackupAsync(a, "now", "--full");
        Assert.Contains("on a in public.cold in the database postgres", await cluster.WarningsAsync(a));
        await ReportsAsync(a, "backup.checksum");
        await cluster.BackupAsync(a, "expire");
        Assert.True(Directory.Exists(clean), "the last clean backup has expired");
        Assert.Contains(Path.GetFileName(clean), (await cluster.BackupAsync(a, "expire", "--release-clean", "--force")).Output);
        long start = (long)(await ListAsync(cluster, a))["backups"]![0]!["ended_unix_ms"]! / 1000 + 1;
        await Wait.UntilAsync("the new start of the window", async () => await MetricAsync(a, "patroni_raft_backup_window_start_timestamp_seconds") == start);

        int archiver = int.Parse((await a.SqlAsync("SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'"))!);
        ProcessControl.Signal(archiver, ProcessControl.SigStop);
        await a.SqlAsync("CREATE TABLE late ()");
        await a.SqlAsync("SELECT 1 FROM pg_switch_wal()");
        foreach (string mark in Directory.GetFiles(Path.Combine(a.Data, "pg_wal/archive_status"), "*.ready"))
            File.SetLastWriteTimeUtc(mark, DateTime.UtcNow.AddSeconds(-144));
        await ReportsAsync(a, "archive.delayed");
        await Wait.UntilAsync("the age of the WAL", async () => await MetricAsync(a, "patroni_raft_archive_waiting_seconds") >= 144);
        ProcessControl.Signal(archiver, ProcessControl.SigCont);

        Assert.Contains("archive_command has no effect", $"{await cluster.MustAsync("edit-config", "-c", a.File, "--force", "--pg", "archive_command=/bin/true")}");
        Assert.Contains("turned backups off", $"{await cluster.MustAsync("edit-config", "-c", a.File, "--force", "--replace", former)}");
        await ReportsAsync(a, "backup.stopped");
        await cluster.SetAsync(a, "backup.disabled=true");
        await Wait.UntilAsync("the end of the problem", async () => !(await a.GetAsync("/metrics")).Body.Contains("backup.stopped"));
        await cluster.BackupAsync(a, "setup", "--repo", repository, "--force");
    });

    private static async Task<JsonNode> ListAsync(SetupCluster cluster, SetupNode node) =>
        JsonNode.Parse((await cluster.BackupAsync(node, "list", "-f", "json")).Output)!["repository"]!;

    private static Task ReportsAsync(SetupNode node, string code) =>
        Wait.UntilAsync($"the problem {code}", async () => (await node.GetAsync("/cluster")).Body.Contains(code));

    private static async Task<double> MetricAsync(SetupNode node, string name) =>
        double.Parse((await node.GetAsync("/metrics")).Body.Split('\n').Single(line => line.StartsWith(name + "{", StringComparison.Ordinal)).Split(' ')[^1]);

    private static void FlipBit(string path, int offset)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        file.Position = offset;
        int value = file.ReadByte();
        file.Position = offset;
        file.WriteByte((byte)(value ^ 1));
    }
}
