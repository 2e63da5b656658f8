using System.Collections.Concurrent;

namespace Patroni.Raft.Tests.Shared;

/// <summary>A node as <see cref="PrimaryWatch"/> sees it.</summary>
/// <param name="Name">For the report.</param>
/// <param name="IsPrimaryAsync">Asks the node.</param>
/// <param name="Cluster">Identifies its cluster, because a test can run several. It is read only when two nodes claim the role.</param>
internal sealed record WatchedNode(string Name, Func<Task<bool>> IsPrimaryAsync, Func<string> Cluster);

/// <summary>
/// Asks all the time who is primary. A node that answers so before and after another did proves two at once: single answers do not, because
/// leadership may move between two requests.
/// </summary>
internal sealed class PrimaryWatch : IAsyncDisposable
{
    private readonly CancellationTokenSource ending = new();
    private readonly ConcurrentQueue<string> doubles = new();
    private readonly Task loop;

    public PrimaryWatch(Func<IEnumerable<WatchedNode>> nodes) => loop = Task.Run(() => RunAsync(nodes));

    public IReadOnlyCollection<string> Doubles => [.. doubles];

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await loop;
        ending.Dispose();
    }

    private async Task RunAsync(Func<IEnumerable<WatchedNode>> nodes)
    {
        while (!ending.IsCancellationRequested)
        {
            WatchedNode[] asked = [.. nodes()];
            bool[] answers = await Task.WhenAll(asked.Select(static node => node.IsPrimaryAsync()));
            WatchedNode[] primaries = [.. asked.Where((_, index) => answers[index])];
            foreach (var claim in primaries.Where(_ => primaries.Length > 1).GroupBy(static node => node.Cluster()))
            {
                if (claim.Count() > 1 && await AllStillAsync(claim))
                    doubles.Enqueue($"{DateTime.UtcNow:O} {string.Join(" and ", claim.Select(static node => node.Name))}");
            }
            await Task.Delay(200, ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task<bool> AllStillAsync(IEnumerable<WatchedNode> claim)
    {
        // Each in turn, twice over: the first node's second answer comes after the last node's first.
        for (int round = 0; round < 2; round++)
            foreach (WatchedNode node in claim)
                if (!await node.IsPrimaryAsync()) return false;
        return true;
    }
}
