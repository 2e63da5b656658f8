using Npgsql;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Network;
using Patroni.Raft.ChaosTests.Sites;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>A leader is cut off, and the partition stays in place while the result is checked. It joins the collection to keep the load low.</summary>
[Collection("one cluster at a time")]
public sealed class PartitionTests
{
    [Fact]
    public Task Idle_primary_beyond_a_partition_is_not_offered_beside_its_successor_and_then_serves_reads() =>
        ChaosCluster.RunAsync(new() { SynchronousMode = "on" }, async cluster =>
    {
        ChaosNode old = await cluster.PrimaryAsync();
        await old.SqlAsync("CREATE TABLE kept AS SELECT 7 AS i");
        ChaosNode[] others = [.. cluster.Nodes.Where(node => node != old)];
        foreach (ChaosNode other in others)
        {
            cluster.Network.Cut(old.Number, other.Number);
            cluster.Network.Cut(other.Number, old.Number);
        }

        await Wait.UntilAsync("another primary", async () => await others[0].IsPrimaryAsync() || await others[1].IsPrimaryAsync());
        Assert.False(await old.IsPrimaryAsync());

        await Wait.UntilAsync("the former primary to serve reads", async () => await old.TrySqlAsync("SELECT i FROM kept WHERE pg_is_in_recovery()") is 7);
        cluster.Network.Heal();
        await cluster.WholeAsync();
    });

    /// <summary>A cancelled commit is visible on the old primary, so a repeated statement would succeed there without a standby.</summary>
    [Fact]
    public Task Insert_that_is_repeated_with_the_documented_Npgsql_settings_is_not_lost() =>
        ChaosCluster.RunAsync(new() { SynchronousMode = "quorum" }, async cluster =>
    {
        ChaosNode old = await cluster.PrimaryAsync();
        await old.SqlAsync("CREATE TABLE payments (id int PRIMARY KEY)");
        string documented = Product.ReadShipped("docs/connecting.md").Split('\n').Single(static line => line.StartsWith("Host=", StringComparison.Ordinal));
        await using NpgsqlDataSource source = NpgsqlDataSource.Create(new NpgsqlConnectionStringBuilder(documented)
        {
            Host = string.Join(',', cluster.Nodes.Select(static node => node.Address)), Username = "postgres", Password = HarnessNode.SuperuserPassword,
        });
        Task PayAsync(int id) => Wait.UntilAsync($"payment {id}", async () =>
        {
            await using NpgsqlCommand insert = source.CreateCommand($"INSERT INTO payments VALUES ({id}) ON CONFLICT DO NOTHING");
            return await Record.ExceptionAsync(insert.ExecuteNonQueryAsync) is null;
        });
        await PayAsync(1);
        // A commit inside a block can also be cancelled by the server, so the manual asks for a timeout above ttl.
        await using var session = new NpgsqlConnection(old.ConnectionString() + ";Command Timeout=0");
        await session.OpenAsync();
        await using var block = new NpgsqlCommand($"SET statement_timeout = '{cluster.Options.Ttl + 2}s'", session);
        await block.ExecuteNonQueryAsync();
        block.CommandText = "DO 'BEGIN INSERT INTO payments VALUES (3); COMMIT; END'";

        foreach (ChaosNode other in cluster.Nodes.Where(node => node != old))
        {
            cluster.Network.Cut(old.Number, other.Number);
            cluster.Network.Cut(other.Number, old.Number);
        }
        await Task.WhenAll(PayAsync(2), Assert.ThrowsAnyAsync<NpgsqlException>(block.ExecuteNonQueryAsync));

        await cluster.OtherPrimaryAsync(old);
        Assert.Equal(2L, await (await cluster.PrimaryAsync()).SqlAsync("SELECT count(*) FROM payments"));
    });

    [Fact]
    public async Task Standby_leader_that_alone_cannot_reach_the_remote_primary_or_that_hangs_is_replaced()
    {
        await using var sites = new TwoSites(new() { Witness = true, Synchronous = false }, hasSlots: false, static _ => { });
        await sites.Writer.RunAsync(() => sites.Follower.RunAsync(async () =>
        {
            await sites.FormAsync();
            ChaosNode primary = await sites.Writer.PrimaryAsync(), old = await Wait.ForAsync("a standby leader", sites.Follower.FindLeaderAsync);
            foreach (ChaosNode other in sites.Writer.DataNodes)
                Shell.Run("nsenter", sites.Follower.Network.Inside(old.Number, "ip", "route", "add", "blackhole", other.Address));

            await Wait.UntilAsync("another standby leader", async () => await sites.Follower.FindLeaderAsync() is { } leader && leader != old);
            await primary.SqlAsync("CREATE TABLE later AS SELECT 7 AS i");
            await Wait.UntilAsync("the row to arrive at the former standby leader", async () => await old.TrySqlAsync("SELECT i FROM later") is 7);

            foreach (ChaosNode other in sites.Writer.DataNodes)
                Shell.Run("nsenter", sites.Follower.Network.Inside(old.Number, "ip", "route", "delete", "blackhole", other.Address));
            sites.Follower.DataNodes.Single(node => node != old).SuspendPostgres();
            await primary.SqlAsync("UPDATE later SET i = 8");
            await Wait.UntilAsync("the change to arrive without the hung member", async () => await old.TrySqlAsync("SELECT i FROM later") is 8);
        }));
    }
}
