namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A client that keeps connecting to one node and notes whether PostgreSQL was ever out of recovery.</summary>
internal sealed class WritableWatch : IAsyncDisposable
{
    private readonly CancellationTokenSource ending = new();
    private readonly Task loop;
    private volatile bool wasWritable;

    public WritableWatch(TestNode node) => loop = Task.Run(async () =>
    {
        while (!ending.IsCancellationRequested && !wasWritable)
        {
            wasWritable = await node.TrySqlAsync("SELECT pg_is_in_recovery()") is false;
            await ((Task)Task.Delay(100, ending.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    });

    public bool WasWritable => wasWritable;

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await loop;
        ending.Dispose();
    }
}
