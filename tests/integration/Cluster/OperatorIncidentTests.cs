using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Incidents of a cluster that has a WAL archive.</summary>
public sealed class OperatorIncidentTests
{
    private const string SwitchWal = "SELECT pg_logical_emit_message(true, 'fill', 'x'); COMMIT; SELECT pg_switch_wal()::text";

    // The commands run in the data directory, two levels below the cluster's root.
    private static readonly ClusterOptions Archiving = new()
    {
        DataNodes = 2,
        Witness = true,
        Dynamic = """
            { "ttl": 30, "loop_wait": 1, "retry_timeout": 10,
              "postgresql": {
                "parameters": { "shared_buffers": "16MB", "archive_mode": "on",
                  "archive_command": "cp %p ../../archive/%f.tmp && mv ../../archive/%f.tmp ../../archive/%f" },
                "recovery_conf": { "restore_command": "cp ../../archive/%f %p" } } }
            """,
    };

    [Fact]
    public Task Failing_archive_command_is_reported_until_it_works() => TestCluster.RunAsync(Archiving, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        async Task<bool> ShowsAsync(string verb) =>
            (await cluster.CommandAsync(verb)).Output.Contains("[archive.failing]", StringComparison.Ordinal);

        await primary.SqlAsync(SwitchWal);
        await Wait.UntilAsync("list and explain to show the problem", async () => await ShowsAsync("list") && await ShowsAsync("explain"));
        await Wait.UntilAsync("the metric of the alert", async () => (await primary.GetAsync("/metrics")).Body.Split('\n')
            .Any(static line => line.StartsWith("patroni_raft_archiving_fails{", StringComparison.Ordinal) && line.EndsWith(" 1", StringComparison.Ordinal)));

        Directory.CreateDirectory(Path.Combine(cluster.Root, "archive"));
        await primary.SqlAsync(SwitchWal);
        await Wait.UntilAsync("the problem to end", async () => !await ShowsAsync("list"));
    });

    [Fact]
    public Task Operator_can_fail_over_to_a_replica_in_archive_recovery() => TestCluster.RunAsync(Archiving, async cluster =>
    {
        (TestNode old, TestNode replica) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
        Directory.CreateDirectory(Path.Combine(cluster.Root, "archive"));
        await old.SqlAsync($"ALTER ROLE {TestCluster.ReplicationUser} NOLOGIN");
        await old.SqlAsync("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication");
        await Wait.UntilAsync("the replica to name the member that rejects it", async () =>
            (await replica.GetAsync("/patroni")).Body.Contains($"{old.Name} rejected the replication connection", StringComparison.Ordinal));
        await old.SqlAsync("CREATE TABLE archived AS SELECT 1 AS id");

        // The failover is refused while the replica lacks any WAL, and the primary writes records in the background.
        await Wait.UntilAsync("the failover", async () =>
        {
            if (await replica.IsPrimaryAsync()) return true;
            await old.TrySqlAsync("SELECT pg_switch_wal()::text");
            await Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/failover", new JsonObject { ["candidate"] = replica.Name }, Wait.Seconds);
            return false;
        });
        Assert.Equal(1, await replica.SqlAsync("UPDATE archived SET id = id RETURNING id"));
    });
}
