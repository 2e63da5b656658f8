using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Tests that share one cluster and leave it whole.</summary>
[CollectionDefinition(Name)]
public sealed class SharedClusterCollection : ICollectionFixture<SharedCluster>
{
    public const string Name = "shared cluster";
}

/// <summary>A cluster with a long lease that tests share; one that a failed test left in pieces is replaced by a new one.</summary>
public class SharedCluster : IAsyncLifetime
{
    private TestCluster? cluster;

    private protected virtual ClusterOptions Options => ClusterOptions.Calm;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        if (cluster is not null) await cluster.DisposeAsync();
    }

    /// <summary>Runs a scenario on the whole cluster.</summary>
    internal async Task RunAsync(Func<TestCluster, Task> scenario)
    {
        try
        {
            TestCluster shared = cluster ??= new(Options);
            await shared.RunAsync(async () =>
            {
                await shared.FormAsync();
                await scenario(shared);
            });
        }
        catch
        {
            // Forgotten first: should its end fail too, the next test has a new one all the same.
            (TestCluster? broken, cluster) = (cluster, null);
            if (broken is not null) await broken.DisposeAsync();
            throw;
        }
    }
}

/// <summary>A shared cluster of two data nodes and a witness.</summary>
public sealed class SharedWitnessCluster : SharedCluster
{
    private protected override ClusterOptions Options => ClusterOptions.Calm with { DataNodes = 2, Witness = true };
}
