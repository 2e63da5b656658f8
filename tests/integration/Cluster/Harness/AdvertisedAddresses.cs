using System.Text.Json.Nodes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Changes <c>restapi.connect_address</c> of running nodes.</summary>
internal static class AdvertisedAddresses
{
    /// <summary>Makes a node advertise the REST API of <paramref name="target"/>, and waits until all members know it.</summary>
    public static async Task AdvertiseAsync(this TestCluster cluster, TestNode node, HarnessNode target)
    {
        cluster.Document["nodes"]![node.Name]!["restapi"]!["connect_address"] = $"{target.Address}:{target.ApiPort}";
        cluster.WriteFile();
        Assert.Equal(202, (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reload")).Status);
        foreach (TestNode reader in cluster.Nodes)
        {
            await Wait.UntilAsync($"{reader.Name} to know the address of {node.Name}", async () =>
                (await reader.GetAsync("/state")).Json is JsonObject state
                && (string?)state["members"]?[node.Name]?["api_url"] == target.ApiUrl + "/patroni"
                && (string?)state["peers"]?[node.Name]?["api_url"] == target.ApiUrl);
        }
    }
}
