using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Major upgrades between real PostgreSQL versions, judged by the data on the standbys.</summary>
public sealed class MajorUpgradeTests(ITestOutputHelper output)
{
    private const string Contents = """
        SELECT (SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM plain t) || (SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM spaced t)
            || (SELECT md5(string_agg(lo_get(oid), '' ORDER BY oid)) FROM pg_largeobject_metadata) || (SELECT count(*) FROM plain WHERE tags ? 'k7')
        """;

    private const string Settings =
        "SELECT string_agg(current_setting(name), ' ') FROM unnest('{work_mem,temp_buffers,data_checksums,wal_segment_size}'::text[]) name";

    private static readonly Series<object?[]> Versions = new("upgrade",
        [[13, 15, "postgresql/13/main", "etc/13/main"], [15, 17, "pgsql/15/data", null], [15, 19, "pgdata", null], [17, 18, "pg17/data", "etc"]],
        static upgrade => $"{upgrade[0]}-{upgrade[1]}");

    public static IEnumerable<object?[]> Upgrades => Versions.Chosen;

    [Theory]
    [Series(nameof(Versions))]
    [MemberData(nameof(Upgrades))]
    public async Task Standbys_upgrade_their_own_files_and_can_take_over(int from, int to, string dataDir, string? configDir)
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(ClusterOptions.Calm, from, to, dataDir);
        // From version 18 on, initdb turns checksums on by default.
        bool hasChecksums = (from, to) != (15, 19);
        Configure(cluster, configDir, hasChecksums);
        await cluster.FormAndRunAsync(async () =>
        {
            TestNode primary = await FillAsync(cluster, from);
            TestNode reserve = cluster.Nodes.Last(node => node != primary), standby = cluster.Nodes.First(node => node != primary);
            object? contents = await primary.SqlAsync(Contents), settings = await primary.SqlAsync(Settings);
            string[] lives = [.. cluster.Nodes.Select(static node => node.Life)];
            await using Writer writer = await Writer.StartAsync(cluster);
            // pg_upgrade refuses a logical slot that has unread changes.
            if (from >= 17) await writer.PauseAsync();
            await DropNewerOptionsAsync(cluster, primary, to);
            await cluster.CaughtUpAsync();
            await primary.SqlAsync("SELECT count(*) FROM pg_logical_slot_get_changes('feed', NULL, NULL)");

            Printed printed = await cluster.UpgradeAsync(0, "--to", $"{to}", "--reserve", reserve.Name);
            output.WriteLine(printed.ToString());
            if (from >= 17) writer.Resume();
            await writer.MoreAsync(5);
            await SlotCopiedAsync(to, standby);
            Assert.Equal((to, to, null), (await primary.MajorAsync(), await standby.MajorAsync(), await reserve.MajorAsync()));
            Assert.Equal(100, await primary.SqlAsync<long>("SELECT count(*) FROM fleeting"));
            Assert.Equal(1, await primary.SqlAsync<long>("SELECT count(*) FROM pg_stats WHERE tablename = 'plain' AND attname = 'id'"));
            Assert.True(await primary.SqlAsync<bool>("SELECT count(*) > 0 FROM pg_logical_slot_peek_changes('feed', NULL, NULL)"));
            Assert.Contains("ALTER EXTENSION hstore UPDATE", printed.Output);
            Assert.Equal(dataDir.Replace($"{from}", $"{to}"), Path.GetRelativePath(primary.Directory, primary.DataDirectory));
            Assert.NotEmpty(cluster.Leftovers());
            string doctor = (await cluster.CommandAsync("doctor")).Output;
            Assert.Matches($"warning +health +{reserve.Name}: .*upgrade.reserve", doctor);
            Assert.DoesNotMatch($"failed +postgres +{reserve.Name}", doctor);

            // The file still names the old version.
            standby.Crash();
            standby.Start();
            await Wait.UntilAsync("the standby to stream again", () => standby.StreamsAsync());
            await cluster.UpgradeAsync(0, "finish");
            await SlotCopiedAsync(to, reserve);
            await cluster.AllRunAsync(to);
            Assert.Empty(cluster.Leftovers());
            Assert.Equal(lives, cluster.Nodes.Select(static node => node.Life));
            await primary.SqlAsync("CREATE EXTENSION amcheck");
            await cluster.CaughtUpAsync();
            foreach (TestNode node in cluster.Nodes)
            {
                Assert.Equal((contents, settings), (await node.SqlAsync(Contents), await node.SqlAsync(Settings)));
                Assert.Equal(Path.Combine(node.Directory, "wal"), new FileInfo(Path.Combine(node.DataDirectory, "pg_wal")).LinkTarget);
                await Shell.MustAsync(Path.Combine(cluster.Programs(to), "pg_amcheck"),
                    ["-h", cluster.Root, "-p", $"{node.PostgresPort}", "-U", "postgres", "--heapallindexed", "postgres"]);
            }
            Assert.Equal(1, await primary.SqlAsync<long>("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'backup'"));

            await Wait.UntilAsync("a synchronous standby", async () => (await cluster.WhereAsync(static node => node.PassesAsync("/sync"))).Length == 1);
            primary.KillAgent();
            await primary.QuitPostgresAsync();
            await cluster.OtherPrimaryAsync(primary);
            await (await cluster.PrimaryAsync()).SqlAsync("INSERT INTO fleeting VALUES (1)");
            primary.Start();
            await cluster.VerifyAsync(writer);
            if (hasChecksums) await VerifyChecksumsAsync(cluster, to);
        });
    }

    /// <summary>Before version 17, a standby restarts to copy the logical slot.</summary>
    private static Task SlotCopiedAsync(int major, TestNode standby) => Wait.UntilAsync($"the logical slot on {standby.Name}", async () =>
        major >= 17 || await standby.TrySqlAsync("SELECT true FROM pg_replication_slots WHERE slot_name = 'feed'") is true);

    /// <summary>The packages of the old version may be more recent than those of the new one, and record column options that it cannot restore.</summary>
    private static async Task DropNewerOptionsAsync(TestCluster cluster, TestNode primary, int to)
    {
        if (await primary.SqlAsync<long>("SELECT count(*) FROM pg_attribute WHERE attrelid = 'plain'::regclass AND attoptions IS NOT NULL") == 0) return;
        Printed check = await cluster.CommandAsync("upgrade", "--to", $"{to}", "--check");
        if (check.ExitCode == 0) return;
        Assert.Contains("column options", check.Error);
        await primary.SqlAsync("UPDATE pg_attribute SET attoptions = NULL WHERE attrelid >= 16384");
    }

    /// <summary>Each node has its own WAL directory and its own place for the tablespace, because all share one machine.</summary>
    private static void Configure(TestCluster cluster, string? configDir, bool hasChecksums)
    {
        JsonNode dcs = cluster.Document["bootstrap"]!["dcs"]!;
        dcs["synchronous_mode"] = true;
        dcs["ttl"] = 10;
        dcs["retry_timeout"] = 4;
        dcs["postgresql"]!["parameters"]!["wal_level"] = "logical";
        // The slot has no streaming consumer, and pg_upgrade counts an automatic ANALYZE as an unread change.
        dcs["postgresql"]!["parameters"]!["autovacuum"] = "off";
        dcs["postgresql"]!["parameters"]!["work_mem"] = "7MB";
        foreach (TestNode node in cluster.Nodes)
        {
            string wal = Path.Combine(node.Directory, "wal");
            JsonArray initdb = [new JsonObject { ["encoding"] = "UTF8" }, new JsonObject { ["locale"] = "C.UTF-8" }, new JsonObject { ["wal-segsize"] = "4" },
                new JsonObject { ["waldir"] = wal }];
            initdb.Add(hasChecksums ? "data-checksums" : "no-data-checksums");
            cluster.Document["nodes"]![node.Name]!["bootstrap"] = new JsonObject { ["initdb"] = initdb };
            cluster.Section(node)["basebackup"] = new JsonArray(new JsonObject { ["waldir"] = wal }, new JsonObject { ["checkpoint"] = "fast" });
            if (configDir is not null) cluster.Section(node)["config_dir"] = Path.Combine(node.Directory, configDir);
        }
        cluster.WriteFile();
    }

    private static async Task<TestNode> FillAsync(TestCluster cluster, int major)
    {
        TestNode primary = await cluster.PrimaryAsync();
        await cluster.CreateTablespaceAsync(static node => Path.Combine(node.Directory, "space"));
        foreach (TestNode node in cluster.Nodes)
        {
            await node.SqlAsync("ALTER SYSTEM SET temp_buffers = '9MB'");
            if (major < 17) await node.SqlAsync("ALTER SYSTEM SET trace_recovery_messages = 'notice'");
            await node.SqlAsync("SELECT pg_reload_conf()");
        }
        await primary.SqlAsync("""
            CREATE EXTENSION hstore VERSION '1.4';
            CREATE TABLE plain AS SELECT id, hstore('k' || id % 10, repeat(md5(id::text), id % 100)) AS tags FROM generate_series(1, 20000) id;
            CREATE UNIQUE INDEX ON plain (id); CREATE INDEX ON plain USING gin (tags); CREATE INDEX ON plain USING hash (id);
            CREATE TABLE spaced (id int PRIMARY KEY USING INDEX TABLESPACE space) TABLESPACE space; INSERT INTO spaced SELECT generate_series(1, 5000);
            CREATE UNLOGGED TABLE fleeting (id int PRIMARY KEY);
            SELECT lo_from_bytea(0, repeat(md5(id::text), 500)::bytea) FROM generate_series(1, 20) id;
            DELETE FROM plain WHERE id % 7 = 0
            """);
        await primary.SqlAsync("VACUUM plain");
        await Wait.UntilAsync("a synchronous standby", async () => (await cluster.WhereAsync(static node => node.PassesAsync("/sync"))).Length == 1);
        TestNode heir = (await cluster.WhereAsync(static node => node.PassesAsync("/sync")))[0];
        Assert.Equal(200, (await primary.AskForSwitchoverAsync(heir, Wait.Seconds)).Status);
        await cluster.ReadyAsync();
        primary = await cluster.PrimaryAsync();
        await primary.SqlAsync("INSERT INTO fleeting SELECT generate_series(1, 100)");
        string removed = major < 16 ? ", \"vacuum_defer_cleanup_age\": 1" : "";
        Assert.Equal(200, (await cluster.PatchConfigAsync(JsonNode.Parse($$$"""
            {"slots": {"backup": {"type": "physical"}, "feed": {"type": "logical", "database": "postgres", "plugin": "test_decoding"}},
             "postgresql": {"parameters": {"work_mem": "7MB"{{{removed}}} } } }
            """)!)).Status);
        // Before version 17, a standby restarts to copy the slot.
        await Wait.UntilAsync("the logical slot on every node", async () =>
        {
            // A new slot can start with an older catalog_xmin than a standby has. PostgreSQL then copies it only after a consumer has advanced it.
            if (major >= 17) await primary.TrySqlAsync("SELECT pg_log_standby_snapshot(); SELECT count(*) FROM pg_logical_slot_get_changes('feed', NULL, NULL)");
            return (await cluster.WhereAsync(static async node =>
                await node.TrySqlAsync("SELECT confirmed_flush_lsn IS NOT NULL FROM pg_replication_slots WHERE slot_name = 'feed'") is true)).Length == 3;
        });
        await cluster.ReadyAsync();
        return primary;
    }

    private static async Task VerifyChecksumsAsync(TestCluster cluster, int major)
    {
        Assert.Equal(0, (await cluster.CommandAsync("pause", "--wait")).ExitCode);
        foreach (TestNode node in cluster.Nodes)
        {
            await Shell.MustAsync(Path.Combine(cluster.Programs(major), "pg_ctl"), ["stop", "-D", node.DataDirectory]);
            await Shell.MustAsync(Path.Combine(cluster.Programs(major), "pg_checksums"), ["--check", "-D", node.DataDirectory]);
        }
    }
}
