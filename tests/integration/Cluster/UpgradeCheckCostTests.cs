using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The check before a major upgrade runs beside the application.</summary>
public sealed class UpgradeCheckCostTests
{
    /// <summary>NLOCKENTS of lock.c is 32 locks for each of more than 40 processes. One dump fits, and two do not.</summary>
    private const int Tables = 1_300, ApplicationTables = 100;

    private const string DumpLocks =
        "SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE application_name LIKE 'Patroni.Raft upgrade%' AND relation >= 16384";

    [Fact]
    public async Task Dumps_leave_locks_for_the_application_and_a_locked_database_refuses_the_upgrade()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(ClusterOptions.Calm with { DataNodes = 1 }, 15, 17, "data");
        var parameters = cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!;
        (parameters["max_connections"], parameters["max_locks_per_transaction"]) = (25, 32);
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            TestNode primary = await cluster.PrimaryAsync();
            string[] check = ["--to", "17", "--no-reserve", "--check"], databases = ["app1", "app2"];
            await primary.SqlAsync(CreateTables(ApplicationTables));
            await primary.SqlAsync("CREATE DATABASE app1");
            await (await RunAsync(primary, "app1", CreateTables(Tables))).DisposeAsync();
            await primary.SqlAsync("CREATE DATABASE app2 TEMPLATE app1");

            await using (NpgsqlConnection catalog = await RunAsync(primary, "app2", "BEGIN; LOCK pg_class"))
                Assert.Contains("the database app2 was not checked", (await cluster.UpgradeAsync(1, check)).Error);
            await cluster.ReadyAsync();

            // Each dump stops at its last table, with all other tables locked.
            Dictionary<string, NpgsqlConnection> holders = [];
            foreach (string database in databases) holders[database] = await RunAsync(primary, database, $"BEGIN; LOCK t{Tables}");
            Task<Printed> checking = cluster.UpgradeAsync(0, check);
            while (holders.Count > 0)
            {
                string waiting = await Wait.ForAsync("a dump to reach its last table", async () => checking.IsCompleted
                    ? throw new InvalidOperationException($"the check has ended: {await checking}")
                    : (string?)await primary.SqlAsync($"""
                        SELECT datname::text FROM pg_stat_activity WHERE wait_event = 'relation' AND datname IN ('{string.Join("', '", holders.Keys)}')
                        """));
                await primary.SqlAsync(string.Join(" UNION ", Enumerable.Range(1, ApplicationTables).Select(static number => $"TABLE t{number}")));
                Assert.InRange(await primary.SqlAsync<long>(DumpLocks), Tables - 1, Tables);
                await holders[waiting].DisposeAsync();
                holders.Remove(waiting);
            }
            await checking;
        });
    }

    private static string CreateTables(int count) =>
        $"DO $$ BEGIN FOR i IN 1..{count} LOOP EXECUTE format('CREATE TABLE t%s (id int)', i); COMMIT; END LOOP; END $$";

    /// <summary>Runs statements in a new session, which the caller ends.</summary>
    private static async Task<NpgsqlConnection> RunAsync(TestNode node, string database, string sql)
    {
        var connection = new NpgsqlConnection(node.ConnectionString(database));
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        await command.ExecuteNonQueryAsync();
        return connection;
    }
}
