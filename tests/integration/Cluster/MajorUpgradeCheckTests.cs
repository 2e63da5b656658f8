using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Api;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>What a major upgrade refuses, what it doubts, and what clients behind PgBouncer see of it.</summary>
public sealed class MajorUpgradeCheckTests
{
    [Fact]
    public async Task Obstacles_are_named_a_differing_standby_is_cloned_and_pooled_clients_see_no_error()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(ClusterOptions.Calm, 15, 17, "postgresql/15/main");
        await using Haproxy haproxy = await Haproxy.StartAsync(cluster);
        await using PgBouncer pooler = await PgBouncer.StartAsync(cluster, haproxy.WritePort);
        cluster.Document["pooler"] = PgBouncer.Section(pooler);
        cluster.Document["pooler"]!["pause_timeout"] = 10;
        cluster.Document["postgresql"]!["basebackup"] = new JsonArray(new JsonObject { ["checkpoint"] = "fast" });
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            (TestNode primary, TestNode differing) = (cluster.Nodes[0], cluster.Nodes[1]);
            int postmaster = primary.PostmasterId();
            async Task RefusedAsync(string cause, params string[] more) =>
                Assert.Contains(cause, (await cluster.UpgradeAsync(1, ["--to", "17", .. more])).Error);
            await RefusedAsync("/nowhere", "--bin-dir", "/nowhere");
            string taken = Directory.CreateDirectory(Path.Combine(differing.Directory, "postgresql/17/main/base")).Parent!.FullName;
            await RefusedAsync(taken);
            Directory.Delete(taken, recursive: true);
            // PostgreSQL 17 has removed this extension, and pg_upgrade refuses this type.
            await primary.SqlAsync("CREATE EXTENSION adminpack; CREATE TABLE stubborn (p regproc)");
            await RefusedAsync("the extension adminpack");
            await primary.SqlAsync("DROP EXTENSION adminpack");
            await cluster.CaughtUpAsync();
            await RefusedAsync("stubborn");
            await primary.SqlAsync("DROP TABLE stubborn");
            Assert.Equal(postmaster, primary.PostmasterId());
            await Wait.UntilAsync("the working directories to be deleted", () => cluster.Leftovers().Length == 0);

            await primary.SqlAsync("CREATE TABLE paid (id bigint, at timestamptz); CREATE TABLE cut AS SELECT generate_series(1, 10000) AS id");
            await primary.SqlAsync("VACUUM (FREEZE, ANALYZE) cut");
            await primary.SqlAsync("CHECKPOINT");
            await cluster.CaughtUpAsync();
            await differing.SqlAsync("CHECKPOINT");
            await Shell.MustAsync("truncate",
                ["-s", "8192", Path.Combine(differing.DataDirectory, await primary.SqlAsync<string>("SELECT pg_relation_filepath('cut')"))]);
            string[] lives = [.. cluster.Nodes.Select(static node => node.Life)];
            await pooler.ServesAsync();
            await using Pgbench clients = await Pgbench.StartAsync(cluster, pooler.Port, PgBouncer.Database, clients: 4, rate: 50);

            // The manifest cannot be written after pg_upgrade has linked the files, so the old version starts again.
            string blocker = Path.Combine(primary.DataDirectory + ".upgrade", "manifest");
            Task<Printed> failing = cluster.UpgradeAsync(1, "--to", "17", "--no-reserve");
            await Wait.UntilAsync("pg_upgrade to run", () => File.Exists(Path.Combine(primary.DataDirectory + ".upgrade", "old.conf")));
            Directory.CreateDirectory(blocker);
            await failing;
            await cluster.AllRunAsync(15);

            await cluster.UpgradeAsync(0, "--to", "17", "--no-reserve");
            await cluster.AllRunAsync(17);
            PgbenchResult result = await clients.EndAsync();
            Assert.True(result.ExitCode == 0, result.Said);
            await using (var pooled = new NpgsqlConnection(pooler.ConnectionString))
            {
                await pooled.OpenAsync();
                Assert.StartsWith("17.", pooled.PostgresParameters["server_version"]);
            }
            Assert.Equal(result.Statements, await primary.SqlAsync<long>("SELECT count(*) FROM paid"));
            Assert.Equal([true, false, true], cluster.Nodes.Zip(lives, static (node, life) => node.Life == life));
            Assert.Equal(10000, await differing.SqlAsync<long>("SELECT count(*) FROM cut"));
            await cluster.UpgradeAsync(1, "rollback");

            // New members whose configuration still names the old version, with and without the version in the path of the data.
            foreach ((string name, string dataDir) in new[] { ("node4", "mounted"), ("node5", "postgresql/15/main") })
            {
                TestNode added = cluster.AddNode(name, [primary.ApiUrl], joinPolicy: "auto");
                cluster.Section(added)["data_dir"] = added.DataDirectory = Directory.CreateDirectory(Path.Combine(added.Directory, dataDir)).FullName;
                cluster.WriteFile();
                added.Start();
                await cluster.AllRunAsync(17);
            }
        });
    }
}
