using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A planned stop neither waits for the archiver nor cuts its file, and the backlog is archived afterwards.</summary>
public sealed class SlowArchiverTests
{
    private static readonly ClusterOptions TwoCopies = ClusterOptions.Calm with { DataNodes = 2, Witness = true };

    [Fact]
    public Task A_switchover_does_not_wait_for_the_archiver_and_the_archive_gets_every_file() =>
        GatedArchive.RunAsync(TwoCopies, restores: false, async (cluster, archive) =>
        {
            await cluster.StrictStandbyAsync();
            TestNode old = await HoldAsync(cluster, archive);

            await cluster.SwitchOverAsync();
            // In strict mode these commits need the old primary as a standby.
            await cluster.WholeAsync();
            await GatedArchive.WriteAsync(await cluster.PrimaryAsync(), 1);
            await GatedArchive.ReportsAsync(old, "archive.backlog");
            archive.Open($"held-{old.Name}");

            await archive.IsCompleteAsync();
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_restart_in_place_lets_the_running_command_finish(bool crashes) => GatedArchive.RunAsync(
        ClusterOptions.Calm with { DataNodes = 1 }, restores: false, async (cluster, archive) =>
        {
            TestNode primary = await HoldAsync(cluster, archive);
            int postmaster = primary.PostmasterId();

            if (crashes) ProcessControl.Signal(postmaster, ProcessControl.SigKill);
            else Assert.Equal(0, (await cluster.CommandAsync("restart", TestCluster.Scope, "--force")).ExitCode);
            await Wait.UntilAsync("a new postmaster", async () => await primary.TrySqlAsync("SELECT true") is true && primary.PostmasterId() != postmaster);
            archive.Open($"held-{primary.Name}");

            await archive.IsCompleteAsync();
        });

    [Fact]
    public Task A_shutdown_from_outside_does_not_wait_for_the_archiver() => GatedArchive.RunAsync(
        ClusterOptions.Calm with { DataNodes = 1 }, restores: false, async (cluster, archive) =>
        {
            TestNode primary = await HoldAsync(cluster, archive);
            int postmaster = primary.PostmasterId();

            ProcessControl.Signal(postmaster, ProcessControl.SigTerm);
            await Wait.UntilAsync("a new postmaster", async () => await primary.TrySqlAsync("SELECT true") is true && primary.PostmasterId() != postmaster);
            archive.Open($"held-{primary.Name}");

            await archive.IsCompleteAsync();
        },
        static (dynamic, _) => dynamic["primary_stall_timeout"] = 10);

    /// <summary>Without slots, only the old primary has these segments.</summary>
    [Fact]
    public Task The_backlog_of_an_archive_library_survives_recycling_and_a_reclone() => GatedArchive.RunAsync(TwoCopies, restores: false,
        async (cluster, archive) =>
        {
            TestNode old = await cluster.PrimaryAsync();
            await archive.SettleAsync();
            File.SetUnixFileMode(archive.Directory, UnixFileMode.UserRead | UnixFileMode.UserExecute);
            await archive.RecycleAsync();

            await cluster.SwitchOverAsync();
            await cluster.WholeAsync();
            await archive.RecycleAsync();
            Assert.Equal(0, (await cluster.CommandAsync("reinit", TestCluster.Scope, old.Name, "--force", "--wait")).ExitCode);
            File.SetUnixFileMode(archive.Directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);

            await archive.IsCompleteAsync();
        },
        static (dynamic, archive) =>
        {
            dynamic["postgresql"]!["use_slots"] = false;
            var parameters = dynamic["postgresql"]!["parameters"]!;
            (parameters["archive_command"], parameters["archive_library"]) = ("", "basic_archive");
            parameters["basic_archive.archive_directory"] = archive.Directory;
        });

    [Fact]
    public Task An_agent_that_is_stopped_archives_the_last_commits() => GatedArchive.RunAsync(
        ClusterOptions.Calm with { DataNodes = 1 }, restores: false, async (cluster, archive) =>
        {
            TestNode primary = await cluster.PrimaryAsync();
            string last = await primary.SqlAsync<string>("INSERT INTO rows VALUES (1) RETURNING pg_walfile_name(pg_current_wal_insert_lsn())");

            primary.SignalAgent(ProcessControl.SigTerm);

            Assert.Equal(0, await primary.AgentExitAsync());
            await archive.HasAsync([last]);
        });

    /// <summary>Holds the primary's command in the middle of a file, with more files waiting.</summary>
    private static async Task<TestNode> HoldAsync(TestCluster cluster, GatedArchive archive)
    {
        TestNode primary = await cluster.PrimaryAsync();
        await archive.SettleAsync();
        archive.Close($"held-{primary.Name}");
        string[] waiting = await GatedArchive.WriteAsync(primary, 5);
        await Wait.UntilAsync("the command to have begun", () => archive.LengthOf(waiting[0]) > 0);
        await Wait.UntilAsync("the backlog to be shown", async () => (int?)(await primary.GetAsync("/patroni")).Json?["raft"]?["archive_waiting"] >= 5);
        return primary;
    }
}
