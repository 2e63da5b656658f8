using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>No expiry deletes the last good backup.</summary>
public sealed class ExpiryTests
{
    [Fact]
    public Task An_expiry_follows_the_current_settings_and_the_verifications() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository, "--retention", "1", "--option", "job-retry=0");

        await WhileBackingUpAsync(cluster, a, () => cluster.SetAsync(a, "backup.retention=2"));
        string[] labels = BackupSteps.FullBackups(repository);
        Assert.Equal(2, labels.Length);

        // As in a full repository, the backup that follows the failed verification cannot succeed.
        string[] expire = ["backup", "expire", "--force", "-c", a.File];
        await Shell.MustAsync("chmod", "0", Directory.GetDirectories($"{repository}/backup/main/backup.history").Max()!);
        BackupSteps.FlipBit($"{repository}/backup/main/{labels[1]}/bundle/1", 100);
        await cluster.RefusedAsync("verification on a failed", "backup", "verify", "-c", a.File);
        await a.RunAsync("a failed backup", static run => $"{run["kind"]} {run["status"]}" == "full failed");
        Assert.Contains($"backup expire --backup {labels[1]}", (await BetweenRunsAsync(cluster, [.. expire, "--keep", "1"])).Error);
        Assert.Equal(labels, BackupSteps.FullBackups(repository));
        Assert.Contains("last good backup", (await BetweenRunsAsync(cluster, [.. expire, "--backup", labels[0]])).Error);
        Assert.Equal(0, (await BetweenRunsAsync(cluster, [.. expire, "--backup", labels[1]])).ExitCode);
        Assert.Equal([labels[0]], BackupSteps.FullBackups(repository));
        await cluster.MustAsync("restore", "-c", a.File, "--latest", "--force");
        await cluster.MustAsync("restore", "-c", a.File, "--cancel");
        await Shell.MustAsync("chmod", "-R", "u+rwX", $"{repository}/backup/main/backup.history");
    });

    [Fact]
    public Task A_backup_without_its_WAL_replaces_no_good_backup() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository"), history = $"{repository}/backup/main/backup.history";
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository);
        await cluster.BackupAsync(a, "now", "--full");
        string[] labels = BackupSteps.FullBackups(repository);

        // As in a full repository, the backup that would close the gap cannot succeed.
        await Shell.MustAsync("chmod", "0", Directory.GetDirectories(history).Max()!);
        string segment = File.ReadLines($"{repository}/backup/main/{labels[1]}/backup.manifest")
            .First(static line => line.StartsWith("backup-archive-stop=", StringComparison.Ordinal)).Split('"')[1];
        File.Delete(Assert.Single(Directory.GetFiles($"{repository}/archive", $"{segment}-*", SearchOption.AllDirectories)));
        Printed expiry = await BetweenRunsAsync(cluster, ["backup", "expire", "--force", "--keep", "1", "-c", a.File]);
        await Shell.MustAsync("chmod", "-R", "u+rwX", history);

        Assert.Contains(labels[0], BackupSteps.FullBackups(repository));
        Assert.Contains($"backup expire --backup {labels[1]}", expiry.Error);
    });

    [Fact]
    public Task A_failed_expiry_and_deleted_files_are_problems_of_their_own() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository, "--retention", "1");

        string locked = $"{repository}/backup/main/{BackupSteps.FullBackups(repository)[0]}/bundle";
        await Shell.MustAsync("chmod", "500", locked);
        await cluster.BackupAsync(a, "now", "--full");
        string warnings = await cluster.WarningsAsync(a);
        Assert.Equal((true, false), (warnings.Contains("[backup.expiry-failed]"), warnings.Contains("backup.failed")));
        await Shell.MustAsync("chmod", "700", locked);
        await cluster.BackupAsync(a, "expire");
        string oldest = Assert.Single(BackupSteps.FullBackups(repository));

        // A cleaner deletes old files, and leaves the directories.
        await cluster.SetAsync(a, "backup.retention_days=30");
        await cluster.BackupAsync(a, "now");
        await cluster.BackupAsync(a, "now", "--full");
        await Wait.UntilAsync("the end of the problem", async () => await cluster.WarningsAsync(a) == "");
        Array.ForEach(Directory.GetFiles($"{repository}/backup/main/{oldest}", "*", SearchOption.AllDirectories), File.Delete);
        Assert.Matches($"{oldest}.*backup.lost", await cluster.WarningsAsync(a));
        var listed = await cluster.ListAsync(a);
        Assert.Equal((long)Assert.Single(listed["backups"]!.AsArray())!["ended_unix_ms"]! + 1000, (long)listed["window"]![0]!["start_unix_ms"]!);
        await cluster.BackupAsync(a, "expire", "--backup", oldest, "--force");
        await Wait.UntilAsync("the end of the problem", async () => await cluster.WarningsAsync(a) == "");
    });

    [Fact]
    public Task Backups_of_a_primary_that_lost_files_replace_no_good_backup_and_no_member() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        string repository = Path.Combine(cluster.Root, "repository");
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. a.Options]));
        await cluster.MustAsync(["join", token, .. b.Options]);
        foreach (string name in new[] { "shop", "closed", "refusing", "invalid", "uncataloged" }) await a.SqlAsync($"CREATE DATABASE {name}");
        await a.SqlAsync("CREATE TABLE cold AS SELECT 1 AS id; CREATE UNLOGGED TABLE scratch (); CREATE TABLE parted (id int) PARTITION BY HASH (id)");
        await a.SqlAsync("ALTER DATABASE closed ALLOW_CONNECTIONS false");
        await a.SqlAsync("UPDATE pg_database SET datcollate = 'absent' WHERE datname = 'refusing'");
        await a.SqlAsync("UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'invalid'");
        await cluster.SetUpAsync(a, "--repo", repository, "--retention", "1");
        string good = Assert.Single(BackupSteps.FullBackups(repository));
        await a.SqlAsync("CHECKPOINT");
        foreach (string name in new[] { "closed", "invalid" }) Directory.Delete(await DirectoryAsync(name), recursive: true);
        Assert.Matches("succeeded.*not checked.*refusing", (await cluster.BackupAsync(a, "verify")).Output);
        await a.SqlAsync("DROP DATABASE refusing");

        Directory.Delete(await DirectoryAsync("shop"), recursive: true);
        File.Delete(Path.Combine(await DirectoryAsync("uncataloged"), "1259"));
        File.Delete(Path.Combine(a.Data, (await a.SqlAsync("SELECT pg_relation_filepath('cold')"))!));
        for (int count = 0; count < 2; count++) await cluster.BackupAsync(a, "now", "--full");
        Assert.Equal(good, BackupSteps.FullBackups(repository)[0]);
        Assert.Contains("[backup.incomplete]", await cluster.WarningsAsync(a));
        Printed verification = await cluster.TryAsync("backup", "verify", "-c", a.File);
        Assert.NotEqual(0, verification.ExitCode);
        Assert.Matches("lacks .*public.cold .*database shop.*database uncataloged", verification.Error);
        Assert.DoesNotMatch("database (closed|invalid)", verification.Error);
        Assert.Contains(good, (await cluster.MustAsync("restore", "-c", a.File, "--latest", "--check")).Output);

        await b.IsQuorumStandbyAsync();
        await cluster.MustAsync("switchover", "-c", a.File, "--candidate", "b", "--force");
        await Wait.UntilAsync("a as a standby", a.StreamsAsync);
        await cluster.MustAsync("reinit", "-c", b.File, "main", "a", "--force", "--wait");
        await a.IsQuorumStandbyAsync();
        Assert.Equal(("1", true), (await a.SqlAsync("TABLE cold"), Directory.Exists(await DirectoryAsync("shop"))));
        await cluster.BackupAsync(b, "now", "--full");
        Assert.NotEqual(good, Assert.Single(BackupSteps.FullBackups(repository)));
        await Wait.UntilAsync("the end of the problem", async () => !(await cluster.WarningsAsync(b)).Contains("backup.incomplete"));

        async Task<string> DirectoryAsync(string database) =>
            Path.Combine(a.Data, "base", (await a.SqlAsync($"SELECT oid FROM pg_database WHERE datname = '{database}'"))!);
    });

    /// <summary>Acts while a full backup waits for its checkpoint, and then lets the backup end.</summary>
    private static async Task WhileBackingUpAsync(SetupCluster cluster, SetupNode node, Func<Task> action)
    {
        int checkpointer = int.Parse((await node.SqlAsync("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))!);
        ProcessControl.Signal(checkpointer, ProcessControl.SigStop);
        await cluster.BackupAsync(node, "now", "--full", "--no-wait");
        await node.RunAsync("the start of the backup", static run => $"{run["message"]}".Contains("checkpoint"));
        await action();
        ProcessControl.Signal(checkpointer, ProcessControl.SigCont);
        await node.SucceedsAsync("full", "operator");
    }

    /// <summary>The primary repeats a failed backup, and refuses an expiry during each attempt.</summary>
    private static Task<Printed> BetweenRunsAsync(SetupCluster cluster, string[] command) => Wait.ForAsync("a pause between the runs",
        async () => await cluster.TryAsync(command) is var printed && !printed.Error.Contains("backup cancel") ? printed : null);
}
