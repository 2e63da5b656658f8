using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Tests that share one cluster and leave it whole.</summary>
[CollectionDefinition(Name)]
public sealed class SharedClusterCollection : ICollectionFixture<SharedCluster>
{
    public const string Name = "shared cluster";
}

/// <summary>
/// Lends a healthy cluster with a long lease to one test after another. After a failure, the next test gets a new cluster.
/// </summary>
public class SharedCluster : IAsyncLifetime
{
    private readonly List<string> borrowers = [];
    private TestCluster? cluster;

    private protected virtual ClusterOptions Options => ClusterOptions.Calm;

    public virtual Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        // Forgotten first, so that the next test gets a new cluster even if this one cannot be removed.
        (TestCluster? used, cluster) = (cluster, null);
        borrowers.Clear();
        if (used is not null) await used.DisposeAsync();
    }

    /// <summary>Runs a scenario on the healthy cluster. A failure names the earlier tests, which may have left state behind.</summary>
    internal virtual async Task RunAsync(Func<TestCluster, Task> scenario)
    {
        try
        {
            TestCluster shared = cluster ??= new(Options);
            await shared.RunAsync(async () =>
            {
                await shared.FormAsync();
                await scenario(shared);
            });
            borrowers.Add(RunningTestAttribute.Name);
        }
        catch (Exception error)
        {
            string earlier = string.Join(", ", borrowers.DefaultIfEmpty("none"));
            await DisposeAsync();
            throw new ScenarioFailedException($"{error.Message}\n--- earlier tests on this cluster: {earlier}", error.InnerException ?? error);
        }
    }
}

/// <summary>A shared cluster of two data nodes and a witness.</summary>
public sealed class SharedWitnessCluster : SharedCluster
{
    private protected override ClusterOptions Options => ClusterOptions.Calm with { DataNodes = 2, Witness = true };
}
