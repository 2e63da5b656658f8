using System.Text.Json;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Api;

/// <summary>
/// One three-node cluster for all tests of the REST API, formed with the recorded cluster's configuration. The recordings are replayed first, while it
/// is as new as the recorded one was; every test leaves it whole.
/// </summary>
public sealed class ApiCluster : SharedCluster
{
    /// <summary>The recorded cluster's dynamic configuration.</summary>
    public const string RecordedConfig =
        """{"loop_wait": 1, "postgresql": {"parameters": {"max_connections": 50, "shared_buffers": "32MB", "wal_keep_size": "128MB"}, "use_pg_rewind": true}, "retry_timeout": 3, "synchronous_mode": false, "ttl": 20}""";

    private TestCluster lent = null!;

    /// <summary>What differed from the recordings.</summary>
    internal ContractReplay Contract { get; private set; } = null!;

    private protected override ClusterOptions Options => ClusterOptions.Calm with { Dynamic = RecordedConfig };

    public override Task InitializeAsync() => base.RunAsync(async cluster => Contract = await ContractReplay.RunAsync(cluster));

    /// <summary>Runs a scenario on the whole cluster and leaves it whole.</summary>
    internal override Task RunAsync(Func<TestCluster, Task> scenario) => base.RunAsync(async cluster =>
    {
        lent = cluster;
        // A test that waits for a failover leaves a short lease behind, which a busy machine would cost the others.
        if ((int?)(await cluster.Nodes[0].GetAsync("/config")).Json?["ttl"] != 20) await ConfigureAsync("""{"ttl": 20, "loop_wait": 1, "retry_timeout": 3}""");
        await scenario(cluster);
        await cluster.WholeAsync();
    });

    /// <summary>Changes the dynamic configuration and waits until every node has it.</summary>
    internal async Task ConfigureAsync(string patch)
    {
        ApiAnswer answer = await lent.PatchConfigAsync(JsonNode.Parse(patch)!);
        Assert.True(answer.Status == 200, answer.Body);
        foreach (TestNode node in lent.Nodes)
            await Wait.UntilAsync($"{node.Name} to have the configuration", async () => (await node.GetAsync("/config")).Body == answer.Body);
    }

    /// <summary>A field of a node's status document.</summary>
    internal static async Task<JsonElement> StatusAsync(TestNode node)
    {
        ApiAnswer answer = await node.GetAsync("/patroni");
        Assert.Equal(200, answer.Status);
        return JsonDocument.Parse(answer.Body).RootElement;
    }
}

/// <summary>The tests that share <see cref="ApiCluster"/>.</summary>
[CollectionDefinition(Name)]
public sealed class ApiClusterCollection : ICollectionFixture<ApiCluster>
{
    public const string Name = "cluster of the API";
}
