using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Postgres.Logins;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Half an hour of work that is hostile to the agent's checks, on a healthy cluster.</summary>
public sealed class SoakTests(ITestOutputHelper output)
{
    private const int Databases = 30, Cycles = 10, StepsPerCycle = 18, LockedSteps = 14, WarmUpCycles = 2, ComparedCycles = 2;
    private static readonly TimeSpan Step = TimeSpan.FromSeconds(10);

    [Fact]
    public async Task Connections_memory_and_descriptors_do_not_grow()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2, Ttl = 60 });
        JsonNode postgresql = cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!;
        postgresql["parameters"]!["wal_level"] = "logical";
        postgresql["pg_ident"] = new JsonArray([.. Enumerable.Range(0, 10)
            .Select(static number => JsonValue.Create($@"staff /^(\w+)@domain{number}\.example$ \1"))]);
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync();
            await PrepareAsync(cluster, primary);
            string epoch = await cluster.EpochAsync();
            int[] agents = [.. cluster.Nodes.Select(static node => node.AgentId)];

            // The timer paces the load. No step relies on it for an order.
            using var pace = new PeriodicTimer(Step);
            List<(int Cycle, AgentFootprint.Figure Figure, long Value)> samples = [];
            for (int cycle = 0; cycle < Cycles; cycle++)
            {
                await WorkAsync(cluster, primary, cycle, pace);
                for (int step = LockedSteps; step < StepsPerCycle && await pace.WaitForNextTickAsync(); step++)
                    foreach (TestNode node in cluster.Nodes)
                        samples.AddRange((await AgentFootprint.MeasureAsync(node)).Select(one => (cycle, one.Figure, one.Value)));
            }

            Assert.Equal(epoch, await cluster.EpochAsync());
            Assert.Equal(agents, cluster.Nodes.Where(static node => node.AgentRuns).Select(static node => node.AgentId));
            Assert.Empty(Grown(samples));
        });
    }

    /// <summary>A check that happens to run raises a sample, so each period counts with its lowest one.</summary>
    private List<string> Grown(List<(int Cycle, AgentFootprint.Figure Figure, long Value)> samples)
    {
        List<string> grown = [];
        foreach (var figure in samples.GroupBy(static one => one.Figure))
        {
            long[] lows = [.. figure.GroupBy(static one => one.Cycle).Select(static cycle => cycle.Min(static one => one.Value))];
            string line = $"{figure.Key.Name}: {string.Join(' ', lows)}";
            output.WriteLine(line);
            Assert.True(lows.Min() > 0, line);
            long[] warm = lows[WarmUpCycles..], steps = [.. warm.Zip(warm[1..], static (before, after) => after - before).Order()];
            long total = warm[^ComparedCycles..].Min() - warm[..ComparedCycles].Max();
            if (steps[steps.Length / 2] > figure.Key.UsualStep || total > figure.Key.Total) grown.Add(line);
        }
        return grown;
    }

    private static async Task PrepareAsync(TestCluster cluster, TestNode primary)
    {
        foreach (string name in Enumerable.Range(0, Databases).Select(static number => $"tenant{number}").Append("app").Append("spare"))
            await primary.SqlAsync($"CREATE DATABASE {name}");
        await (await RunAsync(primary, "app", "CREATE TABLE orders (id int, note text)")).DisposeAsync();
        await cluster.ConfigureAsync("""{"slots": {"feed": {"type": "logical", "database": "app", "plugin": "test_decoding"}}}""");
        foreach (TestNode node in cluster.Nodes)
        {
            await Wait.UntilAsync($"the slot on {node.Name}",
                async () => await node.TrySqlAsync("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'feed'") is 1L);
        }
        await cluster.WholeAsync();
    }

    /// <summary>Holds a template, a catalog and a large transaction for most of a cycle, beside DDL, reloads and checks.</summary>
    private static async Task WorkAsync(TestCluster cluster, TestNode primary, int cycle, PeriodicTimer pace)
    {
        await using NpgsqlConnection open = await RunAsync(primary, "app",
            "BEGIN; INSERT INTO orders SELECT n, repeat('x', 100) FROM generate_series(1, 30000) n");
        await using NpgsqlConnection catalog = await RunAsync(primary, $"tenant{Databases - 1 - cycle}", "BEGIN; LOCK pg_class");
        // The copy locks its template, and then waits until it is certain that the name is free.
        await using NpgsqlConnection name = await RunAsync(primary, "postgres", "BEGIN; ALTER DATABASE spare RENAME TO copy");
        Task<NpgsqlConnection> copy = RunAsync(primary, "postgres", $"CREATE DATABASE copy TEMPLATE tenant{cycle}");

        for (int step = 0; step < LockedSteps && await pace.WaitForNextTickAsync(); step++)
        {
            await using NpgsqlConnection client = await RunAsync(primary, "app",
                "CREATE TABLE passing (name text PRIMARY KEY); INSERT INTO orders VALUES (0, '')");
            await ExecuteAsync(client, "DROP TABLE passing");
            await ExecuteAsync(client, "SELECT count(*) FROM pg_logical_slot_get_changes('feed', NULL, NULL)");
            foreach (TestNode node in cluster.Nodes)
            {
                if (step % 5 == 1) await node.SqlAsync("SELECT pg_reload_conf()");
                Assert.InRange(await node.SqlAsync<long>(AgentFootprint.WaitingLogins), 0, VisitBudget.Connections);
            }
            if (step == 3) await cluster.ConfigureAsync($$"""{"postgresql": {"parameters": {"work_mem": "{{4 + cycle}}MB"} } }""");
            if (step != 7) continue;
            Assert.Matches($"extensions .*{primary.Name}.*not checked, because", (await cluster.CommandAsync("doctor")).Output);
            Assert.DoesNotContain("pg_hba", (await cluster.CommandAsync("list")).Output, StringComparison.Ordinal);
        }

        Assert.False(copy.IsCompleted);
        await ExecuteAsync(name, "ROLLBACK");
        await ExecuteAsync(catalog, "ROLLBACK");
        await ExecuteAsync(open, "ROLLBACK");
        await using NpgsqlConnection copier = await copy;
        await ExecuteAsync(copier, "DROP DATABASE copy");
    }

    /// <summary>Runs statements in a new session, which the caller ends.</summary>
    private static async Task<NpgsqlConnection> RunAsync(TestNode node, string database, string sql)
    {
        var connection = new NpgsqlConnection(node.ConnectionString(database));
        await connection.OpenAsync();
        await ExecuteAsync(connection, sql);
        return connection;
    }

    private static async Task ExecuteAsync(NpgsqlConnection connection, string sql)
    {
        await using var command = new NpgsqlCommand(sql, connection) { CommandTimeout = 0 };
        await command.ExecuteNonQueryAsync();
    }
}
