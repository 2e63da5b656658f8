using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The times that the retention keeps, as <c>restore --check</c> sees them.</summary>
public sealed class RetentionTests
{
    [Fact]
    public Task Manual_full_backups_do_not_erase_the_seven_days_of_a_new_setup() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository);
        string early = (await a.SqlAsync("SELECT clock_timestamp()::text"))!;
        await a.ArchiveRowAsync();
        string late = (await a.SqlAsync("SELECT clock_timestamp()::text"))!, segment = await a.ArchiveRowAsync();
        for (int count = 0; count < 2; count++) await cluster.BackupAsync(a, "now", "--full");
        string[] backups = [.. Directory.GetDirectories(Path.Combine(repository, "backup/main"), "*F").Order()];
        Assert.Equal(3, backups.Length);

        string[] check = ["restore", "-c", a.File, "--check", "--to"];
        Assert.Contains(Path.GetFileName(backups[0]), (await cluster.MustAsync([.. check, late])).Output);
        Assert.False(Directory.Exists(a.Data + ".restored"), "the check has made a copy");
        File.Delete(BackupSteps.Stored(repository, segment));
        await cluster.RefusedAsync(segment, [.. check, late]);
        await cluster.MustAsync([.. check, early]);

        // A recovery to seven days ago needs the newest backup that is older than that.
        await AgeAsync(backups[0], days: 9);
        await cluster.BackupAsync(a, "expire");
        Assert.Equal([true, true, true], backups.Select(Directory.Exists));
        await AgeAsync(backups[1], days: 8);
        await cluster.SetAsync(a, "backup.retention=1");
        await cluster.BackupAsync(a, "expire", "--keep", "3", "--force");
        Assert.Equal([true, true, true], backups.Select(Directory.Exists));
        await cluster.BackupAsync(a, "expire");
        Assert.Equal([false, true, true], backups.Select(Directory.Exists));
        await cluster.BackupAsync(a, "expire", "--keep", "1", "--force");
        Assert.Equal([false, false, true], backups.Select(Directory.Exists));
    });

    private static Task AgeAsync(string backup, int days) => BackupCatalog.EditAsync(backup, line =>
        Regex.Replace(line, "(?<=\"backup-timestamp-(start|stop)\":)[0-9]+", time => $"{long.Parse(time.Value) - (days * 86_400)}"));

    [Fact]
    public Task New_options_do_not_bring_back_a_lower_retention() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository"), empty = Path.Combine(cluster.Root, "empty");
        await File.WriteAllTextAsync(empty, "");
        string[] options = ["--repo", repository, "--option", "repo1-retention-full=1"];
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, options);
        await cluster.SetAsync(a, "backup.retention=10");
        await cluster.BackupAsync(a, "now", "--full");

        Printed setup = await cluster.BackupAsync(a, ["setup", .. options, "--option", "job-retry=1", "--options-file", empty]);

        Assert.Equal(2, BackupSteps.FullBackups(repository).Length);
        // A setup without days gets none, also when it is repeated without a retention.
        await cluster.BackupAsync(a, "setup", "--repo", repository);
        Assert.Null((await a.GetAsync("/config")).Json!["backup"]!["retention_days"]);
        await cluster.BackupAsync(a, "setup", "--repo", repository,
            "--option", "repo1-retention-full-type=time", "--option", "repo1-retention-full=3");
        Assert.Equal(3, (int?)(await a.GetAsync("/config")).Json!["backup"]!["retention_days"]);
        Assert.Matches("(?s)--options-file is empty.*lower than the cluster's retention", setup.Error);
        await cluster.RefusedAsync("it is empty", ["init", "main", "--from-repo", repository, "--to", "", .. cluster["copy"].Options]);
    });

    [Fact]
    public Task Remains_of_a_failed_backup_are_deleted_without_an_internal_command() => SetupCluster.RunAsync(async cluster =>
    {
        string tools = Directory.CreateDirectory(Path.Combine(cluster.Root, "tools")).FullName;
        string path = Environment.GetEnvironmentVariable("PATH")!, repository = Path.Combine(cluster.Root, "repository");
        await File.WriteAllTextAsync($"{tools}/pgbackrest",
            $"#!/bin/sh\ncase $* in *repo-rm*) exit 48;; esac\nPATH='{path}' exec pgbackrest \"$@\"\n");
        await Shell.MustAsync("chmod", "+x", $"{tools}/pgbackrest");
        cluster.Prefix = ["env", $"PATH={tools}:{path}"];
        SetupNode a = cluster["a"];
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository);
        string[] finished = BackupSteps.FullBackups(repository);
        string remains = Directory.CreateDirectory($"{repository}/backup/main/20990101-000000F").FullName;
        await File.WriteAllTextAsync($"{remains}/backup.manifest.copy", "");

        // This backup fails before pgBackRest, which would delete the remains itself.
        await cluster.SetAsync(a, "postgresql.parameters.archive_command=/bin/false");
        await cluster.RefusedAsync("failed", "backup", "now", "-c", a.File);

        Assert.Equal(finished, BackupSteps.FullBackups(repository));
    });
}
