using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Api;

/// <summary>
/// The topologies and tags of the manual raise no alert in a real Prometheus, and planned work fires no critical one.
/// Pending alerts count, so the tests need not wait for the delays of the rules.
/// </summary>
/// <remarks>
/// Silence proves nothing before the rehearsals have run. The clusters therefore have <c>fsync = off</c>, which a
/// member reports after its second round, and the tests silence that code as an operator would.
/// </remarks>
public sealed class SilentTopologyTests
{
    private const string Marker = "postgres.durability", AnyAlert = $"severity!=\"info\",code!=\"{Marker}\"";
    private const string Critical = "severity=\"critical\"";

    [Fact]
    public async Task Cluster_with_every_tag_is_silent_and_its_planned_work_fires_nothing_critical()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 4, Witness = true });
        Configure(cluster);
        await cluster.RunAsync(async () =>
        {
            await FormAsync(cluster);
            await using var prometheus = new PrometheusServer(cluster.Nodes.Select(static node => node.ApiPort));
            await RehearsesAsync(prometheus, cluster.DataNodes.Count);
            await prometheus.IsSilentAsync(AnyAlert);

            await RestartDelayedReplicaAsync(cluster);
            await prometheus.IsSilentAsync(AnyAlert);

            await MustAsync(cluster, "switchover", "--force");
            await HasQuorumStandbyAsync(cluster);
            await MustAsync(cluster, "restart", "--rolling", "--drain", "0", "--force");
            await MustAsync(cluster, "pause", "--wait");
            await prometheus.IsSilentAsync(AnyAlert);
            await MustAsync(cluster, "resume", "--wait");

            await MaintainAsync(cluster, prometheus);
            await StopAndStartAsync(cluster, prometheus);
            await prometheus.AssertNothingCriticalHasFiredAsync();
        });
    }

    /// <summary>The primary cluster is a single node, which is a topology of the manual too.</summary>
    [Fact]
    public Task Standby_cluster_is_silent() => TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 1 }, async first =>
    {
        await using var second = new TestCluster(SecondSite.Options(SecondSite.Behind(first), nodes: 2) with { Witness = true });
        JsonNode dynamic = second.Document["bootstrap"]!["dcs"]!;
        (dynamic["ttl"], dynamic["retry_timeout"], dynamic["synchronous_mode"]) = (30, 10, true);
        dynamic["postgresql"]!["parameters"]!["fsync"] = "off";
        second.WriteFile();
        await second.RunAsync(async () =>
        {
            second.StartAll();
            await second.FollowsAsync();
            await using var prometheus = new PrometheusServer(first.Nodes.Concat(second.Nodes).Select(static node => node.ApiPort));
            await RehearsesAsync(prometheus, second.DataNodes.Count);
            await prometheus.IsSilentAsync(AnyAlert);
            await MustAsync(second, "switchover", "--force");
            await prometheus.IsSilentAsync(AnyAlert);
            await prometheus.AssertNothingCriticalHasFiredAsync();
        });
    });

    /// <summary>Only node1 and node2 can lead. node3 is delayed, and node4 reads the archive.</summary>
    private static void Configure(TestCluster cluster)
    {
        string archive = Directory.CreateDirectory(Path.Combine(cluster.Root, "archive")).FullName;
        Merge(cluster.Document["bootstrap"]!["dcs"]!, $$$"""
            {
              "synchronous_mode": "quorum", "synchronous_cross_site": "prefer_remote", "failsafe_mode": true,
              "preferred_site": "east", "preferred_site_delay": 3600,
              "postgresql": {
                "parameters": {
                  "fsync": "off", "archive_mode": "on", "archive_command": "cp %p {{{archive}}}/%f.new && mv {{{archive}}}/%f.new {{{archive}}}/%f"
                },
                "recovery_conf": {"restore_command": "cp {{{archive}}}/%f %p"},
                "pg_hba": [
                  "local postgres postgres trust", "host postgres postgres,rewind_user 127.0.0.1/32 scram-sha-256",
                  "host replication replicator 127.0.0.1/32 scram-sha-256"
                ]
              }
            }
            """);
        cluster.Document["bootstrap"]!["initdb"] = new JsonArray("data-checksums", new JsonObject { ["wal-segsize"] = "1" });
        Merge(cluster.Document["nodes"]!, """
            {
              "node1": {"site": "east", "tags": {"failover_priority": 2, "sync_priority": 2}},
              "node2": {"site": "west", "tags": {"clonefrom": true}},
              "node3": {
                "site": "east", "tags": {"nofailover": true, "nosync": true, "noloadbalance": true},
                "postgresql": {"recovery_conf": {"recovery_min_apply_delay": "1h"}}
              },
              "node4": {"site": "west", "tags": {"nostream": true, "failover_priority": 0}},
              "witness1": {"site": "north"}
            }
            """);
        cluster.WriteFile();
    }

    /// <summary>Adds node5, a non-voter that streams from node2, and a database that the superuser cannot use.</summary>
    private static async Task FormAsync(TestCluster cluster)
    {
        cluster.StartAll();
        TestNode primary = await cluster.PrimaryAsync();
        TestNode cascaded = cluster.AddNode("node5", [primary.ApiUrl], joinPolicy: "auto");
        Merge(cluster.Document["nodes"]![cascaded.Name]!, """{"site": "west", "raft": {"voter": false}, "tags": {"replicatefrom": "node2"}}""");
        cluster.WriteFile();
        cascaded.Start();
        await ReplicatesAsync(cluster);
        await primary.SqlAsync("CREATE DATABASE application");
        await primary.SqlAsync("SELECT pg_switch_wal()::text");
    }

    private static async Task RestartDelayedReplicaAsync(TestCluster cluster)
    {
        await (await cluster.PrimaryAsync()).SqlAsync("CREATE TABLE delayed ()");
        await MustAsync(cluster, "restart", TestCluster.Scope, "node3", "--force");
        await Wait.UntilAsync("node3 to wait for the delay without streaming", async () => await cluster["node3"].TrySqlAsync("""
            SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'RecoveryApplyDelay')
              AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver)
            """) is true);
    }

    private static async Task MaintainAsync(TestCluster cluster, PrometheusServer prometheus)
    {
        TestNode node = cluster["node4"];
        await MustAsync(cluster, "maintenance", "on", node.Name);
        await prometheus.HasAsync("patroni_raft_maintenance == 1");
        await StopAsync(node);
        await prometheus.IsSilentAsync(AnyAlert);
        node.Start();
        await MustAsync(cluster, "maintenance", "off", node.Name);
    }

    private static async Task StopAndStartAsync(TestCluster cluster, PrometheusServer prometheus)
    {
        await Wait.UntilAsync("node4 to run", async () => await cluster["node4"].TrySqlAsync("SELECT true") is true);
        await MustAsync(cluster, "stop-cluster", "--force");
        await prometheus.IsSilentAsync(AnyAlert);
        await Task.WhenAll(cluster.DataNodes.Select(StopAsync));
        await prometheus.HasAsync("max(patroni_raft_has_leader) == 0");
        await prometheus.IsSilentAsync(Critical);
        await StopAsync(cluster["witness1"]);
        await prometheus.IsSilentAsync(Critical);

        cluster.StartAll();
        await prometheus.HasAsync($"sum(patroni_raft_has_leader) == {cluster.Nodes.Count}");
        await MustAsync(cluster, "start-cluster");
        await cluster.PrimaryAsync();
        await prometheus.IsSilentAsync(Critical);
    }

    private static Task ReplicatesAsync(TestCluster cluster) => Wait.UntilAsync("every replica to replicate", async () =>
        (await cluster.Nodes[0].GetAsync("/cluster")).Json?["members"] is JsonArray members
        && members.Count(static member => (string?)member!["state"] is "streaming" or "in archive recovery") == cluster.DataNodes.Count - 1);

    /// <summary>A rolling restart is refused while the former primary starts.</summary>
    private static async Task HasQuorumStandbyAsync(TestCluster cluster)
    {
        TestNode primary = await cluster.PrimaryAsync();
        await Wait.UntilAsync("the former primary to stream", async () =>
            (await primary.GetAsync("/cluster")).Json?["members"] is JsonArray members
            && members.Any(static member => $"{member!["role"]} {member["state"]}" == "quorum_standby streaming"));
    }

    private static Task RehearsesAsync(PrometheusServer prometheus, int members) =>
        prometheus.HasAsync($$"""count(ALERTS{alertname="PatroniRaftMemberProblem",code="{{Marker}}"}) == {{members}}""");

    private static async Task StopAsync(TestNode node)
    {
        node.SignalAgent(ProcessControl.SigTerm);
        await node.AgentExitAsync();
    }

    private static async Task MustAsync(TestCluster cluster, params string[] arguments)
    {
        Printed printed = await cluster.CommandAsync(arguments);
        Assert.True(printed.ExitCode == 0, $"{string.Join(' ', arguments)}: {printed.Output}{printed.Error}");
    }

    private static void Merge(JsonNode into, string json) => into.Merge(JsonNode.Parse(json)!);
}
