using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The sessions of a rewind hang on the new primary.</summary>
public sealed class HungRewindSourceTests
{
    // The agent's listing waits for lock 1, and pg_rewind's for lock 2.
    private const string BlockListings = """
        ALTER FUNCTION pg_ls_dir(text, boolean, boolean) RENAME TO real_ls_dir;
        CREATE FUNCTION pg_catalog.pg_ls_dir(text, boolean, boolean) RETURNS SETOF text LANGUAGE sql AS $$
          SELECT pg_advisory_xact_lock_shared(CASE current_setting('application_name') WHEN 'Patroni.Raft' THEN 1 ELSE 2 END);
          SELECT real_ls_dir($1, $2, $3) $$
        """;

    [Fact]
    public Task Hung_session_is_reported_before_and_during_pg_rewind() => TestCluster.RunAsync(new() { DataNodes = 2, Witness = true }, async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync(), next = await cluster.ReplicaAsync();
        await old.SqlAsync(BlockListings);
        await cluster.CaughtUpAsync();
        next.Crash();
        await old.SqlAsync("CREATE TABLE lost ()");
        old.Crash();
        next.Start();
        await cluster.OtherPrimaryAsync(old);
        await cluster.PatchConfigAsync(new JsonObject { ["ttl"] = 30, ["retry_timeout"] = 10 });
        await using var holder = new NpgsqlConnection(next.ConnectionString());
        await holder.OpenAsync();
        await new NpgsqlCommand("SELECT pg_advisory_lock(1), pg_advisory_lock(2)", holder).ExecuteNonQueryAsync();

        old.Start();
        foreach ((int key, string name) in new[] { (1, "the listing of files"), (2, "pg_rewind (process") })
        {
            await Wait.UntilAsync($"command.stalled for {name}", async () => (await next.GetAsync("/cluster")).Body is var body
                && body.Contains("command.stalled", StringComparison.Ordinal) && body.Contains(name, StringComparison.Ordinal));
            await new NpgsqlCommand($"SELECT pg_advisory_unlock({key})", holder).ExecuteNonQueryAsync();
        }
        await cluster.WholeAsync();
    });
}
