using System.Collections.Concurrent;
using Npgsql;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>
/// The connections and the time that all checks together may take from one server. The status and stall probes are
/// outside the budget, because a failover depends on them.
/// </summary>
/// <remarks>
/// A login waits for the lock of its database, which <c>CREATE DATABASE</c> holds on its template. No timeout of
/// PostgreSQL applies yet, and the backend does not notice a closed connection (postinit.c). A check that gives up
/// therefore leaves its login open, and that login counts until it has ended.
/// </remarks>
internal sealed class VisitBudget
{
    /// <summary>The most connections, including the abandoned logins.</summary>
    internal const int Connections = 4;

    /// <summary>Recurring checks earn a tenth of the time, and can save or owe one second.</summary>
    private const long EarnedMsPerSecond = 100, MostSavedMs = 1_000;

    private static readonly ConcurrentDictionary<string, VisitBudget> OfServers = [];
    private readonly Lock gate = new();
    private readonly List<Place> places = [];
    private TaskCompletionSource freed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long savedMs = MostSavedMs, countedMs = BootClock.NowMs;

    /// <summary>The budget of the server in a data directory.</summary>
    public static VisitBudget Of(string dataDir) => OfServers.GetOrAdd(dataDir, static _ => new());

    /// <summary>Counts the time of a recurring check. Returns whether the check may begin a further visit.</summary>
    public bool Spend(long workMs)
    {
        lock (gate)
        {
            long nowMs = BootClock.NowMs;
            long earnedMs = (nowMs - countedMs) * EarnedMsPerSecond / 1_000;
            (savedMs, countedMs) = (Math.Max(Math.Min(savedMs + earnedMs, MostSavedMs) - workMs, -MostSavedMs), nowMs);
            return savedMs > 0;
        }
    }

    /// <summary>Waits for one of the connections, at most as long as for a login.</summary>
    /// <exception cref="NpgsqlException">None became free, or an abandoned login waits for that database.</exception>
    public async Task<Place> EnterAsync(string database, CancellationToken cancellation)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        patience.CancelAfter(QueryTimeout.Login);
        while (true)
        {
            Task next;
            lock (gate)
            {
                Place[] waiting = [.. places.Where(static place => !place.Abandoned.IsCompleted)];
                if (waiting.Length == Connections || waiting.Any(place => place.Database == database))
                    throw new NpgsqlException("an earlier login of a check still waits, probably for a lock", new TimeoutException());
                if (places.Count < Connections)
                {
                    places.Add(new(this, database));
                    return places[^1];
                }
                next = freed.Task;
            }
            await next.WaitAsync(patience.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
            if (patience.IsCancellationRequested)
                throw new NpgsqlException("other checks use all connections that checks may have", new TimeoutException());
        }
    }

    private void Free(Place place)
    {
        lock (gate)
        {
            places.Remove(place);
            freed.SetResult();
            freed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    /// <summary>The right to one connection.</summary>
    internal sealed class Place(VisitBudget budget, string database)
    {
        public string Database => database;

        /// <summary>A login that its check has given up.</summary>
        public Task Abandoned { get; set; } = Task.CompletedTask;

        /// <summary>Returns the connection to the budget, as soon as no abandoned login waits.</summary>
        public void Leave() => Abandoned.ContinueWith(_ => budget.Free(this),
            CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }
}
