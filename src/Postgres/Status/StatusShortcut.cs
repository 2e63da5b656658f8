namespace Patroni.Raft.Postgres.Status;

/// <summary>Keeps slow logins out of a failover, by using the status connection, which is already open.</summary>
internal static class StatusShortcut
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200), Limit = TimeSpan.FromSeconds(2);

    /// <summary>The status, or null if the connection does not give it within a moment.</summary>
    public static async Task<InstanceStatus?> TryReadSoonAsync(this StatusReader? reader, CancellationToken cancellation)
    {
        if (reader is null) return null;
        Task<StatusResult> reading = reader.ReadAsync(Limit);
        await Task.WhenAny(reading, Task.Delay(Interval, cancellation));
        cancellation.ThrowIfCancellationRequested();
        return reading.IsCompleted ? (await reading as StatusResult.Answered)?.Status : null;
    }

    /// <summary>Runs a query that needs a login, and abandons the query if the status gives the result sooner.</summary>
    public static async Task<T> ShortenAsync<T>(
        this StatusReader? reader, Func<CancellationToken, Task<T>> query, Func<InstanceStatus, bool> suffices,
        Func<InstanceStatus, T> result, CancellationToken cancellation)
    {
        var abandon = new CancellationTokenSource();
        using CancellationTokenRegistration link = cancellation.Register(abandon.Cancel);
        Task<T> running = query(abandon.Token);
        while (reader is not null && await Task.WhenAny(running, Task.Delay(Interval, CancellationToken.None)) != running)
        {
            Task<StatusResult> reading = reader.ReadAsync(Limit);
            if (await Task.WhenAny(running, reading) == running) break;
            if (await reading is not StatusResult.Answered { Status: var status } || !suffices(status)) continue;
            // Npgsql blocks until the server has taken the cancel request.
            _ = abandon.CancelAsync();
            return result(status);
        }
        return await running;
    }
}
