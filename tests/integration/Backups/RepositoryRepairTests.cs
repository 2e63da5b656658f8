using Npgsql;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.IntegrationTests.Setup;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>A repository can be replaced while a member is down.</summary>
public sealed class RepositoryRepairTests
{
    [Fact]
    public async Task A_new_repository_frees_the_member_that_the_lost_one_has_filled()
    {
        using var mounts = new MountNamespace();
        await SetupCluster.RunAsync(async cluster =>
        {
            await mounts.MountMemoryAsync(Directory.CreateDirectory(Path.Combine(cluster.Root, "a-data")).FullName, megabytes: 400);
            cluster.Prefix = mounts.Prefix;
            (SetupNode a, SetupNode b, SetupNode c) = (cluster["a"], cluster["b"], cluster["c"]);
            string lost = Path.Combine(cluster.Root, "lost"), repository = Path.Combine(cluster.Root, "repository");
            string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. a.Options]));
            foreach (SetupNode node in new[] { b, c }) await cluster.MustAsync(["join", token, .. node.Options]);
            await cluster.SetUpAsync(a, "--repo", lost);
            await a.ArchiveRowAsync();

            Directory.Move(lost, lost + "-gone");
            await File.WriteAllTextAsync(lost, "");
            int acknowledged = 0;
            await Assert.ThrowsAnyAsync<NpgsqlException>(async () =>
            {
                while (acknowledged < 400 / 16)
                {
                    await a.SqlAsync("INSERT INTO orders VALUES (2)");
                    acknowledged++;
                    await a.SqlAsync("SELECT pg_switch_wal()");
                    await a.SqlAsync("CHECKPOINT");
                }
            });
            await Wait.UntilAsync("a to wait for the archive", async () => (await a.GetAsync("/patroni")).Body.Contains("disk.wait"));
            await Wait.UntilAsync("a new primary", async () => await LeadsAsync(b) || await LeadsAsync(c));
            SetupNode primary = await LeadsAsync(b) ? b : c;

            await cluster.BackupAsync(primary, "setup", "--repo", repository);

            await Wait.UntilAsync("a to stream", a.StreamsAsync);
            Assert.True(File.Exists(BackupSteps.Stored(repository, await primary.ArchiveRowAsync())));
            string? rows = await primary.SqlAsync("SELECT count(*) FROM orders");
            Assert.InRange(int.Parse(rows!), acknowledged + 2, acknowledged + 3);
            await Wait.UntilAsync("all rows on a", async () => await a.SqlAsync("SELECT count(*) FROM orders") == rows);
        });

        static async Task<bool> LeadsAsync(SetupNode node) => (await node.GetAsync("/primary")).Status == 200;
    }

    [Fact]
    public Task A_move_new_options_and_an_expiry_need_only_the_running_members() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        string lost = Path.Combine(cluster.Root, "lost"), repository = Path.Combine(cluster.Root, "repository");
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. a.Options]));
        await cluster.MustAsync(["join", token, .. b.Options]);
        await cluster.MustAsync(["join", token, "--witness", .. cluster["w"].WitnessOptions]);
        await cluster.SetAsync(a, "synchronous_mode=off");
        await b.CrashAsync();
        await cluster.RefusedAsync("Start this node", "backup", "setup", "-c", a.File, "--repo", lost);
        b.Start();
        await Wait.UntilAsync("b as a standby", b.StreamsAsync);
        await cluster.SetUpAsync(a, "--repo", lost);

        await b.CrashAsync();
        Directory.Move(lost, lost + "-gone");
        Printed moved = await cluster.BackupAsync(a, "setup", "--repo", repository);
        Assert.Contains("were not checked: b.", moved.Error);
        Assert.Contains($"only from {lost}", moved.Output);
        // With this command, the agent of a stopped server archives the waiting WAL.
        PostgresSettings stopped = AgentSettings.ForPostgres(b.Configuration, DynamicConfiguration.ReadAccepted((await a.GetAsync("/config")).Body));
        Assert.Equal(stopped.Repository!.ArchiveCommand, await ArchiveSettings.ReadAsync(stopped, "archive_command", default));
        // Until then, the verification would go to b.
        await Wait.UntilAsync("b to be absent", async () =>
            (await cluster.MustAsync("list", "-c", a.File)).Output.Contains("absent"));
        await cluster.BackupAsync(a, "verify");

        await cluster.BackupAsync(a, "setup", "--repo", repository, "--option", "job-retry=1");
        Assert.Equal("full verify diff", string.Join(' ', (await a.GetAsync("/backups")).Json!["runs"]!.AsArray().Select(static run => run!["kind"])));
        // The repository remembers a backup that was taken in Tokyo.
        DateTime tokyo = DateTime.UtcNow.AddHours(9);
        string year = Directory.CreateDirectory($"{repository}/backup/main/backup.history/{tokyo:yyyy}").FullName;
        await File.WriteAllTextAsync($"{year}/{tokyo:yyyyMMdd-HHmmss}F.manifest.gz", "");
        await cluster.BackupAsync(a, "now", "--full");
        await cluster.BackupAsync(a, "expire", "--keep", "1", "--force");
        Assert.Single(BackupSteps.FullBackups(repository));

        b.Start();
        await Wait.UntilAsync("b as a standby", b.StreamsAsync);
        await cluster.MustAsync("switchover", "-c", a.File, "--candidate", "b", "--force");
        Assert.True(File.Exists(BackupSteps.Stored(repository, await b.ArchiveRowAsync())));

        // The manual's off-site copy, and then the loss of the whole site.
        string offsite = Path.Combine(cluster.Root, "offsite"), last = await b.ArchiveRowAsync();
        await cluster.SetAsync(b, "slots.feed.type=physical");
        await cluster.BackupAsync(b, "now");
        foreach (string part in new[] { "backup", "archive" })
            await Shell.MustAsync("rsync", "--archive", "--delete-after", "--mkpath", $"{repository}/{part}/", $"{offsite}/{part}/");
        foreach (SetupNode node in new[] { a, b, cluster["w"] }) await node.CrashAsync();
        Directory.Move(repository, repository + "-gone");

        string listing = (await cluster.MustAsync("backup", "list", "--repo", offsite)).Output;
        Assert.Matches($@"(?s){BackupSteps.FullBackups(offsite)[0]} .*Recovery window:\n  \d.* WAL segment {last[..8]}", listing);
        SetupNode copy = cluster["copy"];
        Printed rebuilt = await cluster.MustAsync(["init", "staging", "--from-repo", offsite, "--from-cluster", "main", .. copy.Options]);
        Assert.Matches("Not inherited: .*slots", rebuilt.Output);
        Assert.Equal(("2", null), (await copy.SqlAsync("SELECT count(*) FROM orders"), (await copy.GetAsync("/config")).Json!["slots"]));
    });
}
