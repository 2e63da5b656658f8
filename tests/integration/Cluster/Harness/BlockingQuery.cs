using Npgsql;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Open transactions on standbys that hold a table lock, for which replay waits without a limit.</summary>
internal sealed class BlockingQuery : IAsyncDisposable
{
    private readonly List<NpgsqlConnection> sessions = [];

    /// <summary>Returns when replay waits on each standby. The standbys still receive and confirm WAL.</summary>
    public async Task StartAsync(TestCluster cluster, params TestNode[] standbys)
    {
        TestNode primary = await cluster.PrimaryAsync();
        await cluster.ConfigureAsync(
            """{"postgresql": {"parameters": {"max_standby_streaming_delay": -1, "max_standby_archive_delay": -1}}}""");
        await primary.SqlAsync("CREATE TABLE IF NOT EXISTS blocker ()");
        await cluster.CaughtUpAsync();
        foreach (TestNode standby in standbys)
        {
            await Wait.UntilAsync($"an unlimited replay delay on {standby.Name}",
                async () => await standby.TrySqlAsync("SHOW max_standby_streaming_delay") is "-1");
            var session = new NpgsqlConnection(standby.ConnectionString());
            sessions.Add(session);
            await session.OpenAsync();
            await using var query = new NpgsqlCommand("BEGIN; SELECT FROM blocker", session);
            await query.ExecuteNonQueryAsync();
        }
        await primary.SqlAsync("TRUNCATE blocker");
        foreach (TestNode standby in standbys)
        {
            await Wait.UntilAsync($"replay on {standby.Name} to wait for the query", async () => await standby.TrySqlAsync(
                "SELECT wait_event_type FROM pg_stat_activity WHERE backend_type = 'startup'") is "Lock");
        }
    }

    public async Task EndAsync()
    {
        foreach (NpgsqlConnection session in sessions) await session.DisposeAsync();
        sessions.Clear();
    }

    public async ValueTask DisposeAsync() => await EndAsync();
}
