using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The WAL that a lost primary had not archived reaches the archive, or the cluster reports the gap.</summary>
public sealed class ArchiveGapTests
{
    private static readonly ClusterOptions TwoCopies = new() { DataNodes = 2, Witness = true, Ttl = 10, RetryTimeout = 3 };

    [Fact]
    public Task The_new_primary_archives_the_wal_of_a_lost_primary() => GatedArchive.RunAsync(TwoCopies, restores: true, async (cluster, archive) =>
    {
        TestNode old = await cluster.PrimaryAsync();
        await archive.SettleAsync();
        archive.Close($"broken-{old.Name}");
        // The cluster does not learn that this segment is archived, and the command would refuse it.
        string unreported = (await GatedArchive.WriteAsync(old, 1))[0];
        File.Copy(Path.Combine(old.DataDirectory, "pg_wal", unreported), Path.Combine(archive.Directory, unreported));
        await archive.RecycleAsync();

        old.Crash();
        await cluster.OtherPrimaryAsync(old);

        await archive.IsCompleteAsync();
    });

    [Fact]
    public Task A_cut_file_is_a_gap_until_dismissed_and_blocks_no_later_wal() => GatedArchive.RunAsync(TwoCopies, restores: true, async (cluster, archive) =>
    {
        TestNode old = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        await archive.SettleAsync();
        archive.Close($"held-{old.Name}");
        string[] waiting = await GatedArchive.WriteAsync(old, 3);
        await Wait.UntilAsync("the command to have begun", () => archive.LengthOf(waiting[0]) > 0);
        await cluster.PositionsReportedAsync();

        old.Crash();
        await GatedArchive.ReportsAsync(standby, "archive.gap");
        await archive.HasAsync([.. waiting[1..], .. await GatedArchive.WriteAsync(standby, 1)]);
        Assert.Matches(@"patroni_raft_archive_gap_files\S* 1\n", (await standby.GetAsync("/metrics")).Body);
        Printed listed = await cluster.CommandAsync("archive");
        Assert.True(listed.ExitCode == 1 && listed.Output.Contains(waiting[0], StringComparison.Ordinal), listed.ToString());

        Printed backup = await Product.RunProgramAsync(cluster.Root, Path.Combine(cluster.PostgresBinaries, "pg_basebackup"),
            ["-D", "backup", "--checkpoint=fast", "--no-sync", "-d", $"host=127.0.0.1 port={standby.PostgresPort} user=replicator password=" +
                cluster.Document["postgresql"]!["authentication"]!["replication"]!["password"]]);
        Assert.True(backup.ExitCode == 0, backup.ToString());
        // A record that includes a later segment was made after the backup, which may be a copy for a test.
        string later = (await GatedArchive.WriteAsync(standby, 1))[0];
        await Wait.UntilAsync("the record of a later segment", async () =>
            (await standby.GetAsync("/archive")).Json?["unarchived"] is JsonArray and [.., var current]
            && string.CompareOrdinal((string?)current!["first"], later) > 0);
        Assert.Contains(waiting[0], (await standby.GetAsync("/archive")).Body);

        await cluster.CommandAsync("archive", "--dismiss-gaps", "--force");
        await GatedArchive.ReportsAsync(standby, "archive.gap", false);
        Assert.Equal(4096, archive.LengthOf(waiting[0]));
    });

    [Fact]
    public Task The_standby_archives_wal_that_was_deleted_on_the_primary() => GatedArchive.RunAsync(TwoCopies, restores: false, async (cluster, archive) =>
    {
        TestNode primary = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        await archive.SettleAsync();
        archive.Close($"broken-{primary.Name}");
        archive.Close($"broken-{standby.Name}");
        string[] deleted = await GatedArchive.WriteAsync(primary, 3);
        await archive.RecycleAsync();

        foreach (string name in deleted) File.Delete(Path.Combine(primary.DataDirectory, "pg_wal", name));
        archive.Open($"broken-{primary.Name}");
        await archive.HasAsync(await GatedArchive.WriteAsync(primary, 1));
        await GatedArchive.ReportsAsync(primary, "archive.gap");
        await archive.RecycleAsync();
        archive.Open($"broken-{standby.Name}");

        await archive.IsCompleteAsync();
        await GatedArchive.ReportsAsync(primary, "archive.gap", false);
    });

    [Fact]
    public Task A_leftover_segment_of_an_earlier_timeline_does_not_block_the_archiver() =>
        GatedArchive.RunAsync(TwoCopies, restores: true, async (cluster, archive) =>
        {
            TestNode old = await cluster.PrimaryAsync();
            old.SignalAgent(ProcessControl.SigTerm);
            await old.AgentExitAsync();
            await cluster.OtherPrimaryAsync(old);
            await archive.SettleAsync();
            await archive.RecycleAsync();
            // The member has to catch up from the archive, so no WAL receiver marks its last segment as archived.
            old.Start();
            await cluster.WholeAsync();
            // This stands for the copy that another member has archived.
            string partial = Directory.GetFiles(archive.Directory, "*.partial").Single();
            File.Copy(partial, Path.ChangeExtension(partial, null));

            await cluster.SwitchOverAsync();
            await archive.RecycleAsync();

            await archive.IsCompleteAsync();
        }, static (dynamic, _) =>
        {
            dynamic["postgresql"]!["use_slots"] = false;
            // A restartpoint would remove the segment before the promotion.
            dynamic["postgresql"]!["parameters"]!["max_wal_size"] = "1GB";
        });

    /// <summary>Without slots, the standby removes the unarchived segments.</summary>
    [Fact]
    public Task A_returning_primary_closes_the_gap_after_its_rewind() => GatedArchive.RunAsync(TwoCopies, restores: false, async (cluster, archive) =>
    {
        TestNode old = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        await archive.SettleAsync();
        archive.Close($"broken-{old.Name}");
        await archive.RecycleAsync();
        old.Crash();
        await GatedArchive.ReportsAsync(standby, "archive.gap");

        old.Start();
        await cluster.WholeAsync();
        archive.Open($"broken-{old.Name}");

        await archive.IsCompleteAsync();
        await GatedArchive.ReportsAsync(standby, "archive.gap", false);
    }, static (dynamic, _) => dynamic["postgresql"]!["use_slots"] = false);

    [Fact]
    public Task A_re_clone_waits_for_a_command_that_opens_its_file_late() => GatedArchive.RunAsync(TwoCopies, restores: false, async (cluster, archive) =>
    {
        TestNode old = await cluster.PrimaryAsync();
        await archive.SettleAsync();
        archive.Close($"held-{old.Name}");
        string[] waiting = await GatedArchive.WriteAsync(old, 2);
        await Wait.UntilAsync("the call", () => archive.LengthOf(waiting[0]) > 0);
        await cluster.SwitchOverAsync();
        await cluster.WholeAsync();

        Task<Printed> reinit = cluster.CommandAsync("reinit", TestCluster.Scope, old.Name, "--force", "--wait");
        await Wait.UntilAsync("the re-clone to wait", async () =>
            (await old.GetAsync("/patroni")).Body.Contains("for archive_command to finish", StringComparison.Ordinal));
        archive.Open($"held-{old.Name}");

        Assert.Equal(0, (await reinit).ExitCode);
        await archive.IsCompleteAsync();
    });
}
