using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Api;

/// <summary>HAProxy from the distribution with the shipped packaging/haproxy.cfg in front of the cluster.</summary>
[Collection(ApiClusterCollection.Name)]
public sealed class HaproxyTests(ApiCluster api, ITestOutputHelper output)
{
    [Fact]
    public Task Writes_reach_the_primary_and_reads_the_replicas_through_a_switchover_and_a_failover() => api.RunAsync(async cluster =>
    {
        TestNode first = await cluster.PrimaryAsync();
        await first.SqlAsync("CREATE TABLE routed (id bigint PRIMARY KEY)");
        await using Haproxy haproxy = await Haproxy.StartAsync(cluster);
        await using var load = new RoutedLoad(haproxy);
        try
        {
            await load.SettledAsync(first, [.. Others(cluster, first)]);

            (_, TestNode second) = await cluster.SwitchOverAsync();
            long[] beforeTheSwitch = [.. load.AcknowledgedRows];
            await load.SettledAsync(second, [.. Others(cluster, second)]);
            await NothingLostAsync(second, beforeTheSwitch);

            // A short lease for this failover alone: before and after it a busy machine must not cost the primary its own.
            await api.ConfigureAsync("""{"ttl": 5, "loop_wait": 1, "retry_timeout": 1.5}""");
            await Wait.UntilAsync("the lease to be short", async () => (long?)(await cluster.StateAsync())["lifecycle"]?["lease"]?["ttl_ms"] <= 5000);
            TestNode third = await FreezeAsync(cluster, haproxy, second);
            ApiAnswer calm = await cluster.PatchConfigAsync(System.Text.Json.Nodes.JsonNode.Parse("""{"ttl": 20, "loop_wait": 1, "retry_timeout": 3}""")!);
            Assert.True(calm.Status == 200, calm.Body);
            await load.SettledAsync(third, [.. Others(cluster, third).Where(node => node != second)]);
            second.Start();
            await cluster.WholeAsync();
            await load.SettledAsync(third, [.. Others(cluster, third)]);
            Assert.True(load.LongestGap < TimeSpan.FromSeconds(60), $"no write was acknowledged for {load.LongestGap}\n{load.Describe()}");
            output.WriteLine($"longest gap between two acknowledged writes: {load.LongestGap}");
        }
        catch (Exception e)
        {
            throw new ScenarioFailedException($"{e.Message}\nwhat the clients saw:\n{load.Describe()}", e);
        }
    });

    [Fact]
    public Task Sessions_survive_a_restart_of_the_agent_of_the_primary() => api.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        await using Haproxy haproxy = await Haproxy.StartAsync(cluster);
        await using NpgsqlConnection session = await ConnectAsync(haproxy, primary);
        primary.KillAgent();
        await Wait.UntilAsync("HAProxy to notice", async () =>
        {
            await using NpgsqlConnection? another = await TryConnectAsync(haproxy, primary);
            return another is null;
        });
        primary.Start();
        await using NpgsqlConnection later = await ConnectAsync(haproxy, primary);
        await using var write = new NpgsqlCommand("SELECT txid_current()", session);
        Assert.NotNull(await write.ExecuteScalarAsync());
    });

    /// <summary>A frozen host closes no connection, so HAProxy has to. Returns the next primary; the frozen node is killed.</summary>
    private static async Task<TestNode> FreezeAsync(TestCluster cluster, Haproxy haproxy, TestNode primary)
    {
        await using NpgsqlConnection session = await ConnectAsync(haproxy, primary);
        try
        {
            primary.SignalAgent(ProcessControl.SigStop);
            primary.SignalGuard(ProcessControl.SigStop);
            foreach (int process in primary.PostgresProcesses) ProcessControl.Signal(process, ProcessControl.SigStop);
            await using var query = new NpgsqlCommand("SELECT 1", session) { CommandTimeout = 0 };
            await Assert.ThrowsAnyAsync<NpgsqlException>(() => query.ExecuteScalarAsync().WaitAsync(TimeSpan.FromSeconds(Wait.Seconds)));
        }
        finally
        {
            primary.Crash();
        }
        return await cluster.PrimaryAsync();
    }

    private static Task<NpgsqlConnection> ConnectAsync(Haproxy haproxy, TestNode primary) =>
        Wait.ForAsync($"HAProxy to lead to {primary.Name}", () => TryConnectAsync(haproxy, primary));

    private static async Task<NpgsqlConnection?> TryConnectAsync(Haproxy haproxy, TestNode primary)
    {
        var connection = new NpgsqlConnection(new NpgsqlConnectionStringBuilder(primary.ConnectionString()) { Port = haproxy.WritePort }.ConnectionString);
        try
        {
            await connection.OpenAsync();
            await using var port = new NpgsqlCommand("SELECT inet_server_port()", connection);
            if ((int?)await port.ExecuteScalarAsync() == primary.PostgresPort) return connection;
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException)
        {
            // No server is up.
        }
        await connection.DisposeAsync();
        return null;
    }

    private static IEnumerable<TestNode> Others(TestCluster cluster, TestNode primary) => cluster.DataNodes.Where(node => node != primary);

    /// <summary>A switchover loses nothing that was acknowledged before it.</summary>
    private static async Task NothingLostAsync(TestNode primary, long[] rows)
    {
        await using var connection = new NpgsqlConnection(primary.ConnectionString());
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand("SELECT count(*) FROM unnest($1) AS id WHERE id NOT IN (SELECT id FROM routed)", connection)
        { Parameters = { new() { Value = rows } } };
        Assert.Equal(0L, await command.ExecuteScalarAsync());
    }
}
