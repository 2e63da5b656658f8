using System.Text.Json.Nodes;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.StateMachine;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>
/// The <c>trust</c> rules that a proxy would extend to all of its clients. The only member is at 10.0.0.1.
/// </summary>
public sealed class ProxyTrustTests
{
    private const string Subnet = "host all all 10.0.0.0/24 trust";

    [Theory]
    [InlineData("10.0.0.20", Subnet, true)]
    [InlineData("10.0.1.20", Subnet, false)]
    [InlineData("10.0.0.20", "hostssl shop app 10.0.0.20 255.255.255.255 trust", true)]
    [InlineData("10.0.0.20", "host replication replicator 10.0.0.0/24 trust", true)]
    [InlineData("10.0.0.20", "host all all samenet trust", true)]
    [InlineData("10.0.0.20", "host all all samehost trust", false)]
    [InlineData("10.0.0.1", "host all all samehost trust", true)]
    [InlineData("10.0.0.1", "local all all trust|host all all 127.0.0.1/32 trust", false)]
    // These rules admit all networks without a proxy too.
    [InlineData("10.0.0.20", "host all all all trust|host all all 0.0.0.0/0 trust", false)]
    // An earlier rule protects only if it takes every login that the trust rule would take.
    [InlineData("10.0.0.20", $"host all all 10.0.0.20/32 scram-sha-256|{Subnet}", false)]
    [InlineData("10.0.0.20", $"hostnossl all all all reject|hostssl all all 10.0.0.20/32 md5|{Subnet}", false)]
    [InlineData("10.0.0.20", "host shop app 10.0.0.20/32 md5|host shop app 10.0.0.0/24 trust", false)]
    [InlineData("10.0.0.20", $"hostssl all all 10.0.0.20/32 md5|{Subnet}", true)]
    [InlineData("10.0.0.20", $"host all app 10.0.0.20/32 md5|{Subnet}", true)]
    [InlineData("10.0.0.20", $"host all all 10.0.0.21/32 md5|{Subnet}", true)]
    [InlineData("10.0.0.20", "host all all 10.0.0.20/32 md5|host replication all 10.0.0.0/24 trust", true)]
    public async Task New_rule_is_refused_if_it_trusts_a_proxy(string proxy, string rules, bool isRefused) =>
        Assert.Equal(isRefused,
            await ProxyTrust.WhyRefusedAsync(Configuration(rules), State(proxy, "local all all peer"), default) is not null);

    [Fact]
    public async Task Rule_in_force_blocks_no_other_change() => Assert.Null(
        await ProxyTrust.WhyRefusedAsync(Configuration($"{Subnet}|host all all all md5"), State("10.0.0.20", Subnet), default));

    private static string Configuration(string rules) => new JsonObject
    {
        ["postgresql"] = new JsonObject { ["pg_hba"] = new JsonArray([.. rules.Split('|').Select(static rule => (JsonNode)rule)]) },
    }.ToJsonString();

    private static ClusterState State(string proxy, string rules)
    {
        TestCluster cluster = TestCluster.LedWith(Configuration(rules), "a").Upgraded();
        cluster.Accept(new TouchMember(new("a"), TestCluster.Report("a") with { Host = "10.0.0.1" }));
        return cluster.State with { Proxies = [new(proxy, 5000, 7000, 0, proxy, [], [])] };
    }
}
