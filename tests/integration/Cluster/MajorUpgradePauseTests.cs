using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>What the standbys do during the write pause of a major upgrade.</summary>
public sealed class MajorUpgradePauseTests
{
    private const int Databases = 4, RandomMegabytes = 16;

    [Fact]
    public async Task A_slow_link_and_a_slow_shutdown_prolong_the_pause_and_the_standby_keeps_its_files()
    {
        await using TestCluster cluster =
            await UpgradedCluster.CreateAsync(ClusterOptions.Calm with { RaftProxies = true }, 15, 17, "postgresql/15/main");
        cluster.Document["bootstrap"]!["dcs"]!["synchronous_mode"] = "quorum";
        cluster.Document["postgresql"]!["basebackup"] = new JsonArray(new JsonObject { ["checkpoint"] = "fast" });
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            TestNode primary = await cluster.PrimaryAsync();
            TestNode successor = cluster.Nodes.First(node => node != primary), reserve = cluster.Nodes.Last(node => node != primary);
            await FillAsync(primary);
            await Wait.UntilAsync("two synchronous standbys", async () =>
                await successor.PassesAsync("/quorum") && await reserve.PassesAsync("/quorum"));
            int checkpointer = await successor.SqlAsync<int>("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'");
            string life = successor.Life;
            await using Writer writer = await Writer.StartAsync(cluster);

            primary.RaftProxy!.AnswerBytesPerSecond = 1 << 20;
            Task<Printed> upgrade = cluster.UpgradeAsync(0, "--to", "17", "--reserve", reserve.Name);
            await Wait.UntilAsync("pg_upgrade to run", () => File.Exists(primary.DataDirectory + ".upgrade/old.conf"), seconds: 300);
            await Wait.UntilAsync("a restartpoint at the shutdown checkpoint", () => successor.SqlAsync<bool>(
                "SELECT pg_last_wal_replay_lsn() - redo_lsn < 200 FROM pg_control_checkpoint()"));
            ProcessControl.Signal(checkpointer, ProcessControl.SigStop);
            await Wait.UntilAsync("a commit that has waited for the successor for 4 s", async () =>
                upgrade.IsCompleted || await primary.TrySqlAsync("""
                    SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND now() - query_start > '4 s'
                    """) is true, seconds: 300);
            ProcessControl.Signal(checkpointer, ProcessControl.SigCont);
            await upgrade;

            long sent = new FileInfo(reserve.DataDirectory + ".upgrade/manifest").Length;
            Assert.InRange(sent >> 20, RandomMegabytes, RandomMegabytes + 8);
            Assert.Equal(life, successor.Life);
            Assert.Equal(RandomMegabytes, await successor.SqlAsync<long>("SELECT count(*) FROM pg_proc WHERE proname LIKE 'filler%'"));
            await writer.MoreAsync(5);
            await writer.StopAsync();
            await Wait.UntilAsync("every acknowledged row on the successor", async () => writer.AcknowledgedRows.Count
                == await successor.SqlAsync<long>($"SELECT count(*) FROM written WHERE id IN ({string.Join(',', writer.AcknowledgedRows)})"));
        });
    }

    /// <summary>The catalogs get a part that repeats, and a part that cannot be compressed.</summary>
    private static async Task FillAsync(TestNode primary)
    {
        for (int i = 0; i < Databases; i++) await primary.SqlAsync($"CREATE DATABASE tenant{i}");
        byte[] random = new byte[1 << 20];
        for (int i = 0; i < RandomMegabytes; i++)
        {
            new Random(i).NextBytes(random);
            await primary.SqlAsync($"CREATE FUNCTION filler{i}() RETURNS int LANGUAGE sql AS 'SELECT 1 --{Convert.ToBase64String(random)}'");
        }
    }
}
