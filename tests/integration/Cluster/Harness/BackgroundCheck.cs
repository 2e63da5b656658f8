using System.Collections.Concurrent;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Repeats a check while a scenario runs, and collects the violations that the check returns.</summary>
internal sealed class BackgroundCheck : IAsyncDisposable
{
    private readonly CancellationTokenSource ending = new();
    private readonly ConcurrentQueue<string> violations = new();
    private readonly Task loop;

    public BackgroundCheck(Func<Task<IEnumerable<string>>> check, int pauseMs = 200) => loop = Task.Run(async () =>
    {
        while (!ending.IsCancellationRequested)
        {
            foreach (string violation in await check()) violations.Enqueue(violation);
            await Task.Delay(pauseMs, ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    });

    /// <summary>Ends the checks, and fails if one of them found a violation.</summary>
    public async Task VerifyAsync()
    {
        await ending.CancelAsync();
        await loop;
        Assert.True(violations.IsEmpty, string.Join(" | ", violations.Distinct()));
    }

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await loop.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        ending.Dispose();
    }
}
