using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Writes what an agent of another host would write into a data directory that both have mounted, until it is disposed.</summary>
internal sealed class OtherHost : IAsyncDisposable
{
    private readonly CancellationTokenSource ending = new();
    private readonly Task beating;

    public OtherHost(string dataDirectory, int intervalMs = 200)
    {
        beating = Task.Run(async () =>
        {
            for (ulong beat = 1; !ending.IsCancellationRequested; beat++)
            {
                OwnerFile.Write(dataDirectory, new(Boot, "", "elsewhere", new("other"), beat, false));
                await Task.Delay(intervalMs, ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        });
    }

    public static string Boot => "00000000-0000-0000-0000-000000000000";

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await beating;
        ending.Dispose();
    }
}
