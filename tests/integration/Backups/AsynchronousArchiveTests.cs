using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>A failover while pgBackRest's asynchronous process, which <c>backup setup</c> turns on, is behind.</summary>
public sealed class AsynchronousArchiveTests
{
    [Fact]
    public Task The_archive_has_no_gap_and_a_re_clone_waits_for_the_uploads() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        string repository = Path.Combine(cluster.Root, "repository");
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. a.Options]));
        await cluster.MustAsync(["join", token, .. b.Options]);
        await cluster.MustAsync(["join", token, "--witness", .. cluster["w"].WitnessOptions]);
        await cluster.SetAsync(a, "postgresql.parameters.archive_timeout=0");
        await cluster.SetUpAsync(a, "--repo", repository);
        await b.IsQuorumStandbyAsync();
        string directory = Path.GetDirectoryName(BackupSteps.Stored(repository, await a.ArchiveRowAsync()))!;

        int archiver = int.Parse((await a.SqlAsync("SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'"))!);
        ProcessControl.Signal(archiver, ProcessControl.SigStop);
        string[] batch = [await WriteAsync(a), await WriteAsync(a), await WriteAsync(a)];
        // The upload of the second segment hangs when it opens its temporary file, and the third one overtakes it.
        string checksum = (await Shell.MustAsync("sha1sum", Path.Combine(a.Data, "pg_wal", batch[1])))[..40];
        string pipe = Path.Combine(directory, $"{batch[1]}-{checksum}.lz4.pgbackrest.tmp");
        await Shell.MustAsync("mkfifo", pipe);
        ProcessControl.Signal(archiver, ProcessControl.SigCont);
        try
        {
            await Wait.UntilAsync("the third segment", () => Directory.GetFiles(directory, $"{batch[2]}-*.lz4").Length == 1);
            foreach (int process in Uploaders(a)) ProcessControl.Signal(process, ProcessControl.SigStop);
            Assert.Empty(Directory.GetFiles(directory, $"{batch[1]}-*.lz4"));
            await WriteAsync(a);
            await a.SqlAsync("INSERT INTO orders VALUES (1)");
            File.Delete(pipe);
            await a.CrashAsync();
            await Wait.UntilAsync("the failover", async () => (await b.GetAsync("/primary")).Status == 200);
            await b.ArchiveRowAsync();

            await cluster.SetAsync(b, $"backup.verify_command=psql -XAt -o {cluster.Root}/count -c 'SELECT count(*) FROM orders'");
            await cluster.BackupAsync(b, "verify");
            Assert.Equal("7\n", await File.ReadAllTextAsync($"{cluster.Root}/count"));
            Assert.Single((await cluster.ListAsync(b))["backups"]!.AsArray());

            a.Start();
            await a.IsQuorumStandbyAsync();
            await cluster.MustAsync("reinit", "main", "a", "-c", b.File, "--force");
            await Wait.UntilAsync("the re-clone to wait", async () => (await a.GetAsync("/patroni")).Body.Contains("asynchronous uploads"));
        }
        finally
        {
            foreach (int process in Uploaders(a)) ProcessControl.Signal(process, ProcessControl.SigKill);
        }
        await a.IsQuorumStandbyAsync();
    });

    private static async Task<string> WriteAsync(SetupNode primary)
    {
        await primary.SqlAsync("INSERT INTO orders VALUES (1)");
        return (await primary.SqlAsync("SELECT pg_walfile_name(pg_switch_wal())"))!;
    }

    private static List<int> Uploaders(SetupNode node) => ProcessControl.Where(id =>
        File.ReadAllText($"/proc/{id}/cmdline") is var line && line.Contains(node.RaftDirectory) && line.Contains("\0archive-push:"));
}
