using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Every login to PostgreSQL takes five seconds.</summary>
public sealed class SlowLoginTests
{
    [Fact]
    public Task Slots_health_checks_commands_and_a_switchover_work() => TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 2 }, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), replica = await cluster.ReplicaAsync();
        await using var session = new NpgsqlConnection(replica.ConnectionString());
        await session.OpenAsync();
        await cluster.PatchConfigAsync(JsonNode.Parse("""{"postgresql": {"parameters": {"pre_auth_delay": 5}}}""")!);
        await Wait.UntilAsync("slow logins", async () => await new NpgsqlCommand("SHOW pre_auth_delay", session).ExecuteScalarAsync() is "5s");
        await new NpgsqlCommand("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'Patroni.Raft'", session)
            .ExecuteNonQueryAsync();

        await cluster.PatchConfigAsync(JsonNode.Parse("""{"synchronous_mode": true, "slots": {"late": {"type": "physical"}}}""")!);
        await Wait.UntilAsync("the slot on the replica", async () =>
            await new NpgsqlCommand("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'late'", session).ExecuteScalarAsync() is 1L);
        await Wait.UntilAsync("a synchronous standby", async () => await replica.StreamsAsync() && await replica.PassesAsync("/sync"));

        Printed[] printed = await Task.WhenAll(cluster.CommandAsync("secrets"), cluster.CommandAsync("doctor"));
        Assert.True(printed[0].ExitCode == 0, printed[0].ToString());
        Assert.DoesNotContain("cannot query PostgreSQL", printed[1].ToString());

        string life = primary.Life;
        // The command waits for the result. The REST API would answer 503 after 20 s.
        Printed switchover = await cluster.CommandAsync("switchover", "--candidate", replica.Name, "--force");
        Assert.True(switchover.ExitCode == 0, switchover.ToString());
        await cluster.WholeAsync();
        Assert.Same(replica, await cluster.PrimaryAsync());
        Assert.Equal(life, primary.Life);
    });
}
