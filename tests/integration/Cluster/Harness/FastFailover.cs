using System.Text.Json.Nodes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Prepares a cluster for tests of <c>synchronous_fast_failover</c>.</summary>
internal static class FastFailover
{
    /// <summary>Returns the synchronous standby. Anything that waits for the new <c>ttl</c> outlasts the test.</summary>
    public static async Task<TestNode> EnableAsync(TestCluster cluster)
    {
        var patch = new JsonObject { ["synchronous_mode"] = true, ["synchronous_fast_failover"] = true, ["ttl"] = 1800 };
        Assert.Equal(200, (await cluster.PatchConfigAsync(patch)).Status);
        return await Wait.ForAsync("a synchronous standby", () => cluster.FindOnlyAsync(static node => node.PassesAsync("/sync")));
    }
}
