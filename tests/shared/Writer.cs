using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net.Sockets;
using Npgsql;

namespace Patroni.Raft.Tests.Shared;

/// <summary>
/// An application that inserts rows one after the other into the table <c>written</c>, in one session or more, connects again after any error, and remembers
/// which rows were acknowledged, and when. A row whose insert failed is never tried again: it may be there or not.
/// </summary>
internal sealed partial class Writer : IAsyncDisposable
{
    private readonly CancellationTokenSource ending = new();
    private readonly SemaphoreSlim mayWrite;
    private readonly ConcurrentQueue<(long Row, long At)> acknowledged = new();
    private readonly ConcurrentQueue<string> failures = new();
    private readonly string[] sessions;
    private readonly TimeSpan pace;
    private readonly Task work;
    private long acknowledgedCount, newest;

    /// <summary>Begins.</summary>
    /// <param name="sessions">The connection string of each session.</param>
    /// <param name="pace">The pause of a session after each row.</param>
    public Writer(IEnumerable<string> sessions, TimeSpan pace)
    {
        this.sessions = [.. sessions];
        this.pace = pace;
        mayWrite = new(this.sessions.Length);
        work = Task.WhenAll(this.sessions.Select(session => Task.Run(() => RunAsync(session))));
    }

    public TimeSpan ReconnectPause { get; init; } = TimeSpan.FromMilliseconds(50);

    public long Acknowledged => Interlocked.Read(ref acknowledgedCount);
    public int Failed => failures.Count;
    public IEnumerable<string> Failures => failures.Distinct();
    public IReadOnlyCollection<long> AcknowledgedRows => [.. acknowledged.Select(static row => row.Row)];

    /// <summary>The longest time between two acknowledged rows: how long an outage was for a client.</summary>
    public TimeSpan LongestGap => LongestGapSince(0);

    /// <summary>The longest gap that ended after a <see cref="Stopwatch"/> timestamp.</summary>
    public TimeSpan LongestGapSince(long timestamp)
    {
        long[] times = [.. acknowledged.Select(static row => row.At).Order()];
        return times.Zip(times.Skip(1)).Where(gap => gap.Second > timestamp)
            .Select(static gap => Stopwatch.GetElapsedTime(gap.First, gap.Second)).DefaultIfEmpty().Max();
    }

    /// <summary>Waits until that many more rows were acknowledged.</summary>
    public async Task MoreAsync(int rows, int seconds = Wait.Seconds)
    {
        long goal = Acknowledged + rows;
        try
        {
            await Wait.UntilAsync($"{rows} more acknowledged rows", () => work.IsFaulted || Acknowledged >= goal, seconds);
            if (work.IsFaulted) await work;
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message}; failures: {string.Join(" | ", Failures.TakeLast(5))}");
        }
    }

    /// <summary>Waits for the inserts that are under way, and lets no other begin.</summary>
    public async Task PauseAsync()
    {
        for (int session = 0; session < sessions.Length; session++) await mayWrite.WaitAsync();
    }

    /// <summary>Lets them go on.</summary>
    public void Resume() => mayWrite.Release(sessions.Length);

    public async Task StopAsync()
    {
        await ending.CancelAsync();
        await work;
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        ending.Dispose();
    }

    private async Task RunAsync(string session)
    {
        while (!ending.IsCancellationRequested)
        {
            try
            {
                await using var connection = new NpgsqlConnection(session);
                await connection.OpenAsync(ending.Token);
                await using var insert = new NpgsqlCommand("INSERT INTO written (id) VALUES ($1)", connection)
                { Parameters = { new NpgsqlParameter<long>() } };
                while (!ending.IsCancellationRequested) await WriteAsync(insert);
            }
            catch (OperationCanceledException) when (ending.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException or SocketException or OperationCanceledException
                or ObjectDisposedException)
            {
                if (ending.IsCancellationRequested) return;
                failures.Enqueue(e.Message);
                await ((Task)Task.Delay(ReconnectPause, ending.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task WriteAsync(NpgsqlCommand insert)
    {
        await mayWrite.WaitAsync(ending.Token);
        try
        {
            long row = Interlocked.Increment(ref newest);
            ((NpgsqlParameter<long>)insert.Parameters[0]).TypedValue = row;
            await insert.ExecuteNonQueryAsync(ending.Token);
            acknowledged.Enqueue((row, Stopwatch.GetTimestamp()));
            Interlocked.Increment(ref acknowledgedCount);
        }
        finally
        {
            mayWrite.Release();
        }
        await Task.Delay(pace, ending.Token);
    }
}
