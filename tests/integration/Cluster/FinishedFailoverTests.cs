using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Settings and sessions of the user neither keep a failover from finishing nor stop commits.</summary>
public sealed class FinishedFailoverTests
{
    private static readonly ClusterOptions OneStandby = new() { DataNodes = 2, Witness = true };

    [Fact]
    public Task Standby_whose_replay_is_blocked_by_a_query_is_promoted_whatever_the_session_defaults() => TestCluster.RunAsync(OneStandby, async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        await cluster.ConfigureAsync("""{"postgresql": {"parameters": {"max_standby_streaming_delay": -1}}}""");
        await Wait.UntilAsync("the delay to be unlimited", async () => await standby.TrySqlAsync("SHOW max_standby_streaming_delay") is "-1");
        await old.SqlAsync("CREATE TABLE report (); CREATE ROLE powerless");
        await cluster.CaughtUpAsync();
        await using NpgsqlConnection reader = await OpenAsync(standby, "BEGIN; SELECT FROM report");
        await old.SqlAsync("""
            ALTER ROLE postgres SET default_transaction_isolation = serializable; ALTER ROLE postgres SET default_transaction_read_only = on;
            ALTER ROLE postgres SET role = powerless
            """);
        await old.SqlAsync("SET default_transaction_read_only = off; COMMIT; SET ROLE none; DROP TABLE report");
        await using (var blocked = new NpgsqlCommand("SELECT count(*) FROM pg_locks WHERE NOT granted AND mode = 'AccessExclusiveLock'", reader))
        {
            await Wait.UntilAsync("replay to wait for the reader", async () => await blocked.ExecuteScalarAsync() is 1L);
        }

        old.Crash();
        await cluster.OtherPrimaryAsync(old);
        await standby.SqlAsync("SET default_transaction_read_only = off; COMMIT; SET ROLE none; CREATE TABLE report ()");
    });

    [Fact]
    public Task Standby_without_a_free_connection_is_promoted() => TestCluster.RunAsync(OneStandby, async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        List<NpgsqlConnection> sessions = [];
        try
        {
            int limit = int.Parse(await standby.SqlAsync<string>("SHOW max_connections"), System.Globalization.CultureInfo.InvariantCulture);
            await Wait.UntilAsync("all connections but the agent's to be in use", async () =>
            {
                try
                {
                    while (true) sessions.Add(await OpenAsync(standby, "SELECT"));
                }
                catch (PostgresException full) when (full.SqlState == PostgresErrorCodes.TooManyConnections)
                {
                    return sessions.Count == limit - 1;
                }
            });

            old.Crash();
            await cluster.OtherPrimaryAsync(old);
            await using var write = new NpgsqlCommand("CREATE TABLE served ()", sessions[0]);
            await write.ExecuteNonQueryAsync();
        }
        finally
        {
            foreach (NpgsqlConnection session in sessions) await session.DisposeAsync();
        }
    });

    [Fact]
    public Task Synchronous_standby_that_does_not_replay_is_exchanged_under_remote_apply() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await cluster.ConfigureAsync("""{"postgresql": {"parameters": {"synchronous_commit": "remote_apply"}}}""");
        TestNode paused = await cluster.StrictStandbyAsync(), primary = await cluster.PrimaryAsync();
        await Wait.UntilAsync("remote_apply", async () => await primary.TrySqlAsync("SHOW synchronous_commit") is "remote_apply");
        await paused.SqlAsync("SELECT pg_wal_replay_pause()");

        await primary.SqlAsync("CREATE TABLE first ()");
        await primary.SqlAsync("CREATE TABLE second ()");
        await Wait.UntilAsync("another synchronous standby", async () => await cluster.StrictStandbyAsync() != paused);
    });

    private static async Task<NpgsqlConnection> OpenAsync(TestNode node, string sql)
    {
        var connection = new NpgsqlConnection(node.ConnectionString());
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        await command.ExecuteNonQueryAsync();
        return connection;
    }
}
