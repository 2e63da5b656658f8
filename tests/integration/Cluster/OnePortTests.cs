using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>REST API and Raft group on one port per node. Witnesses, because PostgreSQL has no part in it.</summary>
public sealed class OnePortTests
{
    [Fact]
    public async Task A_group_lives_on_the_ports_of_the_api_and_lets_only_its_nodes_in()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 0, Witness = true, OnePort = true });
        await cluster.RunAsync(() => JoinAndRestartAsync(cluster));
    }

    private static async Task JoinAndRestartAsync(TestCluster cluster)
    {
        cluster.Nodes[0].Start();
        await VotersAsync(cluster);
        cluster.AddNode("witness2", [cluster.Nodes[0].ApiUrl], witness: true, joinPolicy: null).Start();
        cluster.AddNode("witness3", [cluster.Nodes[0].ApiUrl], witness: true, joinPolicy: null).Start();
        await VotersAsync(cluster);
        Assert.All(cluster.Nodes, node => Assert.Equal(node.ApiPort, node.RaftPort));

        // Somebody without the secret gets as far as the change of protocol, and is left there.
        using var stranger = new TcpClient("127.0.0.1", cluster.Nodes[2].ApiPort);
        NetworkStream stream = stranger.GetStream();
        await stream.WriteAsync(Encoding.ASCII.GetBytes("GET /raft/connect HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: patroni-raft\r\n\r\n"));
        using var reader = new StreamReader(stream, Encoding.Latin1);
        Assert.StartsWith("HTTP/1.1 101", await reader.ReadLineAsync(), StringComparison.Ordinal);

        // The others go on without the first, and it comes back.
        cluster.Nodes[0].KillAgent();
        await VotersAsync(cluster);
        cluster.Nodes[0].Start();
        await VotersAsync(cluster);
    }

    /// <summary>Health checks without any proof, and who has the secret is told of all voters and their leader.</summary>
    private static Task VotersAsync(TestCluster cluster) =>
        Wait.UntilAsync("every witness that runs to answer and to know all voters and who leads them", async () =>
    {
        foreach (TestNode node in cluster.Nodes.Where(node => node.AgentRuns))
        {
            if ((await node.GetAsync("/liveness")).Status != 200 || (await node.GetAsync("/raft/members")).Status != 401) return false;
            ApiAnswer members = await Rest.SendAsync(HttpMethod.Get, node.ApiUrl + "/raft/members", key: TestCluster.NodeKey);
            if (members.Json?["members"] is not JsonArray voters || voters.Count != cluster.Nodes.Count
                || !voters.Any(voter => (string?)voter!["role"] == "leader")) return false;
        }
        return true;
    });
}
