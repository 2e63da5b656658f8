using System.Collections.Concurrent;
using System.Diagnostics;

namespace Patroni.Raft.Bench.Faults;

/// <summary>Tries to insert rows at every node independently, so that a silent node does not delay the attempts at the others.</summary>
internal sealed class FaultClient
{
    public const int TimeoutSeconds = 3;
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(250);
    private readonly Stopwatch clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<Attempt> attempts = new();
    private long newest;

    /// <summary>Seconds on the clock of the attempts.</summary>
    public double Now => clock.Elapsed.TotalSeconds;

    public IEnumerable<Attempt> Commits => attempts.Where(attempt => attempt.Row is not null);

    public async Task RunAsync(HarnessNode node, CancellationToken cancellation)
    {
        while (true)
        {
            await Task.Delay(Pace, cancellation);
            var (row, began) = (Interlocked.Increment(ref newest), Now);
            var error = await node.ErrorOfAsync($"INSERT INTO written (id) VALUES ({row})", TimeoutSeconds);
            attempts.Enqueue(new(node, began, Now, error is null ? row : null));
        }
    }

    /// <summary>Records an interruption that might fall between two attempts.</summary>
    public void Interrupt(HarnessNode node) => attempts.Enqueue(new(node, Now, Now, null));

    /// <summary>The first commit of a series without failures on one node that has lasted that long and still continues.</summary>
    public Attempt? SteadySince(double origin, double seconds) => attempts
        .Where(attempt => attempt.Began >= origin).GroupBy(attempt => attempt.Node)
        .Select(node => node.Reverse().TakeWhile(attempt => attempt.Row is not null).ToList())
        .FirstOrDefault(series => series.Count > 0 && series[0].Ended - series[^1].Ended >= seconds)?[^1];

    /// <summary>One attempt to write. The row is null unless it was acknowledged.</summary>
    internal sealed record Attempt(HarnessNode Node, double Began, double Ended, long? Row);
}
