using System.Text.Json.Nodes;
using Patroni.Raft.Agent.Backups;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>A repository in a directory, with real pgBackRest.</summary>
public sealed class DirectoryRepositoryTests
{
    [Fact]
    public Task Backups_follow_the_primary_and_reach_later_nodes() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b, SetupNode c) = (cluster["a"], cluster["b"], cluster["c"]);
        string repository = Path.Combine(cluster.Root, "it's 100%p"), options = Path.Combine(cluster.Root, "options");
        const string Secret = "a passphrase = only for #this test";
        await File.WriteAllTextAsync(options, $"\uFEFF[global]\r\n# Saved on Windows\r\nrepo1-cipher-pass = {Secret}\r\narchive-mode=off\r\n");
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. a.Options]));
        await cluster.MustAsync(["join", token, .. b.Options]);
        Assert.Contains("[backup.not-set-up]", await cluster.WarningsAsync(a));
        await cluster.RefusedAsync("repo1-cypher-type", "backup", "setup", "-c", a.File, "--repo", repository, "--option", "repo1-cypher-type=x");
        Assert.Empty(Directory.GetFiles(b.RaftDirectory, "*.options", SearchOption.AllDirectories));

        await cluster.SetUpAsync(b, "--repo", repository, "--options-file", options);
        foreach (string place in new[] { repository, repository + "-plain" })
            await cluster.RefusedAsync("repo1-cipher-pass", "backup", "setup", "-c", a.File, "--repo", place);
        Assert.Equal(["main"], Directory.GetDirectories(Path.Combine(repository, "archive")).Select(Path.GetFileName));
        await cluster.MustAsync(["join", token, .. c.Options]);
        Assert.Matches("Cloned .* with pgbackrest", await File.ReadAllTextAsync(c.RaftDirectory + ".log"));
        Assert.Equal("on", await c.SqlAsync("SHOW archive_mode"));
        Assert.Equal("", await cluster.WarningsAsync(c));

        await Wait.UntilAsync("two quorum standbys", async () => (await b.GetAsync("/quorum")).Status == 200 && (await c.GetAsync("/quorum")).Status == 200);
        await a.ArchiveRowAsync();
        int tool = await SuspendBackupAsync(a, () => cluster.BackupAsync(b, "now", "--full", "--no-wait"));
        await cluster.RefusedAsync("backup cancel", "backup", "verify", "-c", b.File);
        // A repeated setup checks the stanza while the backup holds pgBackRest's lock.
        string name = (string)(await a.GetAsync("/config")).Json!["backup"]!["repository"]!;
        await RepositoryManager.CreateStanzaAsync(new(name, a.RaftDirectory, "main"), CancellationToken.None);
        await cluster.MustAsync("switchover", "-c", b.File, "--candidate", "c", "--force");
        await c.RunAsync("the end of the run", static run => (string?)run["status"] == "interrupted");
        await Wait.UntilAsync("the old primary to kill pgBackRest", () => !Directory.Exists($"/proc/{tool}"));

        await Wait.UntilAsync("two quorum standbys", async () => (await a.GetAsync("/quorum")).Status == 200 && (await b.GetAsync("/quorum")).Status == 200);
        await c.ArchiveRowAsync();
        Assert.Equal("", await cluster.WarningsAsync(c));
        tool = await SuspendBackupAsync(c, () => cluster.SetAsync(c, "backup.schedule='* * * * *'"));
        await c.CrashAsync();
        ProcessControl.Signal(-tool, ProcessControl.SigKill);
        JsonNode repeated = await a.SucceedsAsync("diff", "schedule");
        SetupNode primary = cluster[(string)repeated["member"]!], replica = primary == a ? b : a;
        Assert.NotSame(c, primary);

        await cluster.SetAsync(primary, "backup.schedule=", $"backup.verify_command=psql -XAt -o {cluster.Root}/count -c 'SELECT count(*) FROM orders'");
        await primary.RunAsync("no open run", static run => run["ended_unix_ms"] is not null);
        await primary.ArchiveRowAsync();
        Assert.Contains($"verification on {replica.Name} succeeded", (await cluster.BackupAsync(primary, "verify")).Output);
        Assert.Equal("3\n", await File.ReadAllTextAsync($"{cluster.Root}/count"));
        Assert.DoesNotContain("full backup", await cluster.WarningsAsync(primary));
        Assert.Equal(1, (await Shell.RunAsync("grep", ["-rlF", "--exclude-dir=pgbackrest", Secret, a.RaftDirectory, a.RaftDirectory + ".log"])).ExitCode);
    });

    /// <summary>Starts a backup, and suspends it for good. A held checkpointer keeps the backup from ending before that.</summary>
    private static async Task<int> SuspendBackupAsync(SetupNode node, Func<Task> start)
    {
        int checkpointer = int.Parse((await node.SqlAsync("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))!);
        ProcessControl.Signal(checkpointer, ProcessControl.SigStop);
        await start();
        await Wait.UntilAsync("the start of the backup", async () =>
            await node.SqlAsync("SELECT 1 FROM pg_stat_activity WHERE application_name ILIKE 'pgbackrest%' AND wait_event LIKE 'Checkpoint%'") == "1");
        List<int> found = [];
        await Wait.UntilAsync($"pgBackRest on {node.Name}", () => (found = ProcessControl.Where(id => File.ReadAllText($"/proc/{id}/cmdline") is var line
            && line.Contains(node.RaftDirectory) && line.EndsWith("\0backup\0", StringComparison.Ordinal))).Count > 0);
        ProcessControl.Signal(found[0], ProcessControl.SigStop);
        ProcessControl.Signal(checkpointer, ProcessControl.SigCont);
        return found[0];
    }
}
