using System.Text;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Major upgrades of databases with triggers, workers, subscriptions and objects that the new version rejects.</summary>
public sealed class MajorUpgradeContentTests(ITestOutputHelper output)
{
    private static readonly ClusterOptions Single = ClusterOptions.Calm with { DataNodes = 1 };
    private static readonly ClusterOptions Pair = ClusterOptions.Calm with { DataNodes = 2, Witness = true };

    [Fact]
    public async Task No_trigger_or_worker_runs_in_pg_upgrade_and_a_changed_file_reaches_the_standby()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(Pair, 17, 18, "pgdata");
        cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!["shared_preload_libraries"] = "pg_prewarm";
        // This pg_upgrade changes a row afterwards, as an extension could, and keeps the servers' log.
        string wrapper = Path.Combine(cluster.Root, "pg_upgrade"), real = await OtherPostgres.BinariesAsync(18);
        File.WriteAllText(wrapper, $"""
            #!/bin/sh -e
            {real}/pg_upgrade --retain --old-options '-c log_min_messages=debug1' --new-options '-c log_min_messages=debug1' "$@"
            [ "$1" != --check ] || exit 0
            cat data/pg_upgrade_output.d/*/log/pg_upgrade_server.log >{wrapper}.servers
            echo 'UPDATE marked SET id = 2' | {real}/postgres --single -D data postgres
            """);
        await Shell.MustAsync("chmod", ["+x", wrapper]);
        Directory.Delete(cluster.Programs(18));
        Directory.CreateDirectory(cluster.Programs(18));
        foreach (string name in Directory.GetFiles(real).Select(static path => Path.GetFileName(path)))
            File.CreateSymbolicLink(Path.Combine(cluster.Programs(18), name), name == "pg_upgrade" ? wrapper : Path.Combine(real, name));
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            await cluster.Nodes[0].SqlAsync("""
                CREATE TABLE marked AS SELECT 1 AS id; CREATE TABLE audit (addresses text); CREATE INDEX ON audit (addresses);
                CREATE FUNCTION audit() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
                    IF NOT pg_is_in_recovery() THEN INSERT INTO public.audit VALUES (current_setting('listen_addresses')); END IF; END $$;
                CREATE EVENT TRIGGER audit ON login EXECUTE FUNCTION audit(); ALTER EVENT TRIGGER audit ENABLE ALWAYS;
                ALTER ROLE postgres SET event_triggers = on;
                UPDATE pg_attribute SET attoptions = NULL WHERE attrelid >= 16384
                """);
            await cluster.CaughtUpAsync();

            Printed printed = await cluster.UpgradeAsync(0, "--to", "18", "--no-reserve");

            Assert.Contains("upgraded from its own files", printed.Output);
            await cluster.AllRunAsync(18);
            foreach (TestNode node in cluster.DataNodes)
                Assert.Equal("2 0", await node.SqlAsync("SELECT id || ' ' || (SELECT count(*) FROM audit WHERE addresses = '') FROM marked"));
            string servers = File.ReadAllText(wrapper + ".servers");
            Assert.Contains("registering background worker \"autoprewarm", servers);
            Assert.DoesNotContain("starting background worker", servers);
        });
    }

    [Fact]
    public async Task The_check_rehearses_the_schema_and_every_table_is_analyzed_or_named()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(Single, 15, 17, "pgdata");
        await cluster.FormAndRunAsync(async () =>
        {
            TestNode node = cluster.Nodes[0];
            await node.SqlAsync("CREATE DATABASE \"host=o'dd name\"");
            await node.SqlAsync("""
                CREATE VIEW checkpoints AS SELECT checkpoints_timed FROM pg_stat_bgwriter;
                CREATE TABLE "Parted" (id int) PARTITION BY RANGE (id); CREATE TABLE middle PARTITION OF "Parted" DEFAULT PARTITION BY RANGE (id);
                CREATE TABLE leaf PARTITION OF middle DEFAULT; INSERT INTO "Parted" SELECT generate_series(1, 1000);
                CREATE FOREIGN DATA WRAPPER nowhere; CREATE SERVER nowhere FOREIGN DATA WRAPPER nowhere; CREATE FOREIGN TABLE far (id int) SERVER nowhere;
                CREATE FUNCTION one() RETURNS int IMMUTABLE RETURN 1;
                CREATE FUNCTION unqualified(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN one(); END';
                CREATE TABLE broken AS SELECT generate_series(1, 5000) AS id; CREATE INDEX ON broken (unqualified(id));
                SELECT pg_create_physical_replication_slot('barman')
                """);
            int postmaster = node.PostmasterId();
            File.AppendAllText(Path.Combine(node.DataDirectory, "postgresql.base.conf"), "app.name = 'caf\u00e9'\n", Encoding.Latin1);
            await node.SqlAsync("CREATE ROLE app; ALTER ROLE app SET session_preload_libraries = old_snapshot; CREATE TABLE information_schema.mine ()");
            Assert.Contains("old_snapshot", (await cluster.UpgradeAsync(1, "--to", "17", "--no-reserve")).Error);
            await node.SqlAsync("DROP ROLE app");
            Assert.Contains("information_schema.mine", (await cluster.UpgradeAsync(1, "--to", "17", "--no-reserve")).Error);
            await node.SqlAsync("ALTER TABLE information_schema.mine SET SCHEMA public");

            await node.SqlAsync("CREATE DATABASE wide");
            await using (var client = new NpgsqlConnection(node.ConnectionString() + ";Database=wide;Command Timeout=0"))
            {
                await client.OpenAsync();
                await using var tables = new NpgsqlCommand("""
                    DO $$ BEGIN FOR i IN 1..10000 LOOP
                        EXECUTE format('CREATE TABLE t%s (n int) PARTITION BY LIST (n)', i);
                        IF i % 500 = 0 THEN COMMIT; END IF;
                    END LOOP; END $$
                    """, client);
                await tables.ExecuteNonQueryAsync();
            }
            Assert.Contains("--pg max_locks_per_transaction=", (await cluster.UpgradeAsync(1, "--to", "17", "--no-reserve")).Error);
            await node.SqlAsync("DROP DATABASE wide WITH (FORCE)");

            Printed refused = await cluster.UpgradeAsync(1, "--to", "17", "--no-reserve");
            output.WriteLine(refused.Error);
            Assert.Matches("\"checkpoints\".*checkpoints_timed", refused.Error);
            Assert.Equal(postmaster, node.PostmasterId());

            await node.SqlAsync("DROP VIEW checkpoints");
            string said = (await cluster.UpgradeAsync(0, "--to", "17", "--no-reserve")).Output;
            output.WriteLine(said);
            Assert.All(["slot barman is lost", "'barman' is missing", "public.far was not", "public.broken was not"], text => Assert.Contains(text, said));
            Assert.Equal(3L, await node.SqlAsync("SELECT count(*) FROM pg_stats WHERE tablename IN ('Parted', 'middle', 'leaf')"));
        });
    }

    [Fact]
    public async Task The_superuser_of_the_agent_need_not_be_the_role_that_created_the_cluster()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(Single, 15, 17, "pgdata");
        await cluster.FormAndRunAsync(async () =>
        {
            TestNode node = cluster.Nodes[0];
            await node.SqlAsync($"""
                CREATE ROLE helper SUPERUSER; SET LOCAL SESSION AUTHORIZATION helper; ALTER ROLE postgres RENAME TO founder; ALTER ROLE founder PASSWORD NULL;
                CREATE ROLE postgres SUPERUSER LOGIN PASSWORD '{cluster.Document["postgresql"]!["authentication"]!["superuser"]!["password"]}';
                CREATE TABLE stubborn (p regproc)
                """);
            Assert.Contains("stubborn", (await cluster.UpgradeAsync(1, "--to", "17", "--no-reserve", "--check")).Error);
            await node.SqlAsync("DROP TABLE stubborn");

            await cluster.UpgradeAsync(0, "--to", "17", "--no-reserve");

            Assert.Equal((17, "founder"), (await node.MajorAsync(), await node.SqlAsync<string>("SELECT pg_get_userbyid(10)::text")));
        });
    }

    /// <summary>From version 15, the test follows the steps of the manual.</summary>
    [Theory]
    [InlineData(15, 17)]
    [InlineData(17, 18)]
    public async Task A_subscription_gets_every_row_once(int from, int to)
    {
        await using var publisher = new TestCluster(Single);
        publisher.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!["wal_level"] = "logical";
        publisher.WriteFile();
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(Single, from, to, "pgdata");
        await publisher.FormAsync();
        await cluster.FormAndRunAsync(async () =>
        {
            (TestNode source, TestNode node) = (publisher.Nodes[0], cluster.Nodes[0]);
            Task UntilAsync(string condition) => Wait.UntilAsync(condition, async () => await node.TrySqlAsync($"SELECT {condition}") is true);
            string create = $"CREATE SUBSCRIPTION feed CONNECTION 'host={publisher.Root} port={source.PostgresPort} user=postgres' PUBLICATION feed";
            await source.SqlAsync("CREATE TABLE fed (id int); CREATE PUBLICATION feed FOR TABLE fed");
            await node.SqlAsync("CREATE TABLE fed (id int); UPDATE pg_attribute SET attoptions = NULL WHERE attrelid >= 16384");
            await node.SqlAsync(create);
            await source.SqlAsync("INSERT INTO fed VALUES (0)");
            await UntilAsync("srsubstate = 'r' FROM pg_subscription_rel");
            await source.SqlAsync("INSERT INTO fed SELECT generate_series(1, 99)");
            await UntilAsync("count(*) = 100 FROM fed");
            string? position = null;
            if (from < 17)
            {
                Assert.Contains("subscription 'feed'", (await cluster.UpgradeAsync(1, "--to", $"{to}", "--no-reserve")).Error);
                await node.SqlAsync("ALTER SUBSCRIPTION feed DISABLE");
                await UntilAsync("count(pid) = 0 FROM pg_stat_subscription");
                position = await node.SqlAsync<string>("SELECT pg_replication_origin_progress('pg_' || oid, true)::text FROM pg_subscription");
                await node.SqlAsync("ALTER SUBSCRIPTION feed SET (slot_name = NONE); DROP SUBSCRIPTION feed");
            }
            await source.SqlAsync("INSERT INTO fed SELECT generate_series(100, 199)");

            await cluster.UpgradeAsync(0, "--to", $"{to}", "--no-reserve");
            if (position is not null)
            {
                await node.SqlAsync($"{create} WITH (slot_name = feed, create_slot = false, copy_data = false, enabled = false)");
                await node.SqlAsync($"SELECT pg_replication_origin_advance('pg_' || oid, '{position}') FROM pg_subscription; ALTER SUBSCRIPTION feed ENABLE");
            }
            await source.SqlAsync("INSERT INTO fed VALUES (200)");

            await UntilAsync("max(id) = 200 FROM fed");
            Assert.Equal(201L, await node.SqlAsync("SELECT count(*) FROM fed"));
        });
    }
}
