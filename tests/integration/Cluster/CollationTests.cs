using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>One member runs conda-forge's build of PostgreSQL, and the others run Debian's, which has other libraries.</summary>
public sealed class CollationTests
{
    private const string Code = "collation.mismatch";

    [TwoBuildsFact]
    public async Task Other_ICU_is_reported_until_switch_reindex_and_refresh()
    {
        // conda-forge builds PostgreSQL 15 without ICU.
        string other = await OtherPostgres.CondaBinariesAsync(17);
        await TestCluster.RunAsync(ClusterOptions.Calm with { PostgresBinaries = await OtherPostgres.BinariesAsync(17) }, async cluster =>
        {
            TestNode primary = await cluster.PrimaryAsync(), changed = await cluster.ReplicaAsync();
            await primary.SqlAsync("CREATE DATABASE shop TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de'");
            await primary.SqlAsync("""CREATE TABLE names (name text COLLATE "sv-x-icu" PRIMARY KEY, code text COLLATE "C" UNIQUE)""");
            await ReplaceBuildAsync(cluster, changed, other);

            // The hundreds of unused ICU collations do not count.
            Assert.Matches($@"sv-x-icu.*version \d.*\(2 mismatches.*{Code}", (await cluster.CommandAsync("list")).Output);
            Assert.Contains($"patroni_raft_problem{{code=\"{Code}\"", (await changed.GetAsync("/metrics")).Body, StringComparison.Ordinal);
            Assert.Matches($"warning +collations +{changed.Name}: ", (await cluster.CommandAsync("doctor")).Output);
            await ReadersGoToAsync(cluster, cluster.Nodes.Single(node => node != primary && node != changed));
            string warning = $"{changed.Name} has other collation versions";
            string[] switchover = ["switchover", "--candidate", changed.Name];
            foreach (string[] command in new[] { switchover, [.. switchover, "--make-synchronous"], ["restart", TestCluster.Scope, "--rolling"] })
                Assert.Contains(warning, $"{await cluster.CommandAsync([.. command, "--check"])}", StringComparison.Ordinal);

            Printed forced = await cluster.CommandAsync([.. switchover, "--force"]);
            Assert.True(forced.ExitCode == 0, forced.ToString());
            Assert.Contains(warning, forced.Error, StringComparison.Ordinal);
            Assert.Same(changed, await cluster.PrimaryAsync());
            Assert.True(await changed.HasProblemAsync(Code));
            // The recorded versions still match the old ICU, but the new primary writes the indexes in its own order.
            await cluster.CaughtUpAsync();
            await ReadersGoToAsync(cluster);

            await changed.SqlAsync("REINDEX TABLE names");
            await changed.SqlAsync("""ALTER COLLATION "sv-x-icu" REFRESH VERSION; ALTER DATABASE shop REFRESH COLLATION VERSION""");
            await Wait.UntilAsync("the problem to move to the members with the old ICU", async () =>
                (await cluster.WhereAsync(static node => node.HasProblemAsync(Code))).SequenceEqual(cluster.Nodes.Where(node => node != changed)));
        });
    }

    [TwoBuildsFact]
    public async Task Sound_standby_takes_over_with_the_commits_that_only_the_other_library_has_confirmed()
    {
        string other = await OtherPostgres.CondaBinariesAsync(17);
        await TestCluster.RunAsync(ClusterOptions.Calm with { PostgresBinaries = await OtherPostgres.BinariesAsync(17), Ttl = 10 }, async cluster =>
        {
            TestNode primary = await cluster.PrimaryAsync(), changed = await cluster.ReplicaAsync();
            TestNode sound = cluster.Nodes.Single(node => node != primary && node != changed);
            await primary.SqlAsync("CREATE DATABASE shop TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de'");
            await ReplaceBuildAsync(cluster, changed, other);
            await ReadersGoToAsync(cluster, sound);
            await cluster.ConfigureAsync("""{"synchronous_mode": true}""");
            Task SynchronousAsync(TestNode node) => Wait.UntilAsync($"{node.Name} to be the synchronous standby", async () =>
                (await primary.GetAsync("/cluster")).Json?["members"]?.AsArray()
                    .Where(static member => (string?)member!["role"] == "sync_standby")
                    .Select(static member => (string?)member!["name"]).SequenceEqual([node.Name]) == true);
            await SynchronousAsync(sound);

            // A reader blocks the replay of the sound standby.
            await cluster.ConfigureAsync("""{"postgresql": {"parameters": {"max_standby_streaming_delay": -1}}}""");
            await primary.SqlAsync("CREATE TABLE report ()");
            await Wait.UntilAsync("the table and the delay", () => sound.SqlAsync<bool>(
                "SELECT to_regclass('report') IS NOT NULL AND current_setting('max_standby_streaming_delay') = '-1'"));
            await using var reader = new NpgsqlConnection(sound.ConnectionString());
            await reader.OpenAsync();
            await using (var query = new NpgsqlCommand("BEGIN; TABLE report", reader)) await query.ExecuteNonQueryAsync();
            await primary.SqlAsync("DROP TABLE report");

            // A stopped WAL sender leaves no WAL in the socket, which the standby could still read after the crash.
            int sender = await primary.SqlAsync<int>($"SELECT pid FROM pg_stat_replication WHERE application_name = '{sound.Name}'");
            ProcessControl.Signal(sender, ProcessControl.SigStop);
            await primary.SqlAsync("CREATE TABLE orders (id int)");
            await SynchronousAsync(changed);
            await primary.SqlAsync("INSERT INTO orders SELECT generate_series(1, 50000)");
            Assert.True(await sound.SqlAsync<bool>("SELECT to_regclass('orders') IS NULL"));
            primary.Crash();

            await cluster.OtherPrimaryAsync(primary);
            Assert.Same(sound, await cluster.PrimaryAsync());
            Assert.Equal(50_000, await sound.SqlAsync<long>("SELECT count(*) FROM orders"));
            primary = sound;
            await SynchronousAsync(changed);
        });
    }

    [TwoBuildsFact]
    public async Task Glibc_is_compared_with_the_leader_before_PostgreSQL_15()
    {
        string other = await OtherPostgres.CondaBinariesAsync(13);
        ClusterOptions options = ClusterOptions.Calm with { DataNodes = 2, Witness = true, PostgresBinaries = await OtherPostgres.BinariesAsync(13) };
        await TestCluster.RunAsync(options, async cluster =>
        {
            // The machine may have no locale but C. The check reads only the locale's name.
            TestNode primary = await cluster.PrimaryAsync();
            await primary.SqlAsync("""
                UPDATE pg_database SET datcollate = 'en_US.utf8' WHERE datname = 'template1';
                CREATE COLLATION english (LOCALE = 'C');
                UPDATE pg_collation SET collcollate = 'en_US.utf8', collversion = '2.31' WHERE collname = 'english'
                """);
            Assert.Equal(0, (await cluster.CommandAsync("restart", TestCluster.Scope, primary.Name, "--force")).ExitCode);
            await ReplaceBuildAsync(cluster, await cluster.ReplicaAsync(), other);
            Assert.Contains($"but 2.31 on {primary.Name}", (await cluster.CommandAsync("list")).Output, StringComparison.Ordinal);
            await ReadersGoToAsync(cluster);
        });
    }

    private static Task ReadersGoToAsync(TestCluster cluster, params TestNode[] replicas) => Wait.UntilAsync("the expected replicas",
        async () => (await cluster.WhereAsync(static node => node.PassesAsync("/replica"))).SequenceEqual(replicas));

    private static async Task ReplaceBuildAsync(TestCluster cluster, TestNode node, string programs)
    {
        await cluster.CaughtUpAsync();
        node.SignalAgent(ProcessControl.SigTerm);
        await node.AgentExitAsync();
        cluster.Document["nodes"]![node.Name]!["postgresql"]!["bin_dir"] = programs;
        cluster.WriteFile();
        node.Start();
        await cluster.WholeAsync();
        foreach (TestNode asked in cluster.Nodes)
            await Wait.UntilAsync($"{asked.Name} to show the problem", async () => (await asked.GetAsync("/cluster")).Body.Contains(Code, StringComparison.Ordinal));
        Assert.Same(node, await cluster.FindOnlyAsync(static one => one.HasProblemAsync(Code)));
    }

    private sealed class TwoBuildsFactAttribute : FactAttribute
    {
        public TwoBuildsFactAttribute() => Skip = OtherPostgres.HasMicromamba && File.Exists("/usr/bin/apt-get") ? null : "Two builds need apt and micromamba.";
    }
}
