using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>A repository that has the same database under two names.</summary>
public sealed class OtherStanzaTests
{
    [Fact]
    public Task Setup_names_the_other_stanza_and_a_rebuild_names_the_newer_one() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode old, SetupNode renamed, SetupNode rebuilt) = (cluster["old"], cluster["renamed"], cluster["rebuilt"]);
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", .. old.Options]);
        Assert.DoesNotContain("stanza", (await cluster.BackupAsync(old, "setup", "--repo", repository)).Error);
        await old.ArchiveRowAsync();
        await old.CrashAsync();
        await cluster.MustAsync(["init", "17-main", "--from-repo", repository, "--from-cluster", "main", .. renamed.Options]);
        // pgBackRest reads a stanza with another passphrase as such bytes.
        await File.WriteAllBytesAsync(Directory.CreateDirectory($"{repository}/backup/sealed").FullName + "/backup.info", [0x53, 0xff, 0x22, 0x01]);
        string before = await ListOldStanzaAsync();

        string notes = (await cluster.BackupAsync(renamed, "setup", "--repo", repository)).Error;

        Assert.Matches("The stanza main has backups of this database.* uses the stanza 17-main", notes);
        Assert.Contains("unchanged: sealed.", notes);
        await renamed.ArchiveRowAsync();
        await renamed.CrashAsync();
        Assert.Equal(before, await ListOldStanzaAsync());

        const string Newer = "newer backups of this database under the name";
        string[] list = ["backup", "list", "--repo", repository, "--from-cluster"];
        Assert.Contains($"{Newer} 17-main", (await cluster.MustAsync([.. list, "main"])).Error);
        string ofNewest = (await cluster.MustAsync([.. list, "17-main"])).Error;
        Assert.DoesNotContain(Newer, ofNewest);
        Assert.Matches("could not be read.*: sealed", ofNewest);
        await cluster.RefusedAsync("17-main, main, sealed", [.. list, "mian"]);

        Printed restored = await cluster.MustAsync(["init", "main", "--from-repo", repository, .. rebuilt.Options]);
        Assert.Matches($"{Newer} 17-main.*--from-cluster 17-main", restored.Error);
        Assert.Equal("1", await rebuilt.SqlAsync("SELECT count(*) FROM orders"));

        Task<string> ListOldStanzaAsync() =>
            Shell.MustAsync("find", $"{repository}/backup/main", $"{repository}/archive/main", "-printf", "%p %s %T@\n");
    });
}
