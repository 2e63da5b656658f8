using System.Diagnostics;
using Npgsql;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Asks the local PostgreSQL for its status over one connection, kept open and reopened when it breaks. A call returns in time
/// whatever PostgreSQL does. A late answer is thrown away with its connection, but a slow login continues for the next call.
/// </summary>
public sealed class StatusReader : IAsyncDisposable
{
    private readonly LocalServer server;
    private readonly PostgresSettings settings;
    private readonly Link link;

    /// <summary>Connects at the first call, if the connection of the one before will not do.</summary>
    /// <param name="settings">Settings of the instance.</param>
    /// <param name="before">The reader for the former settings, which is given up: they change with every promotion, when a look must not take long.</param>
    public StatusReader(PostgresSettings settings, StatusReader? before = null)
    {
        this.settings = settings;
        link = before?.link ?? new();
        link.Owner = this;
        server = LocalServer.ForPolling(settings, TimeSpan.FromSeconds(30));
    }

    /// <summary>One snapshot.</summary>
    /// <param name="limit">Longest time to wait for it. A server that responded last time also gets time for a slow login.</param>
    public async Task<StatusResult> ReadAsync(TimeSpan limit)
    {
        long begin = Stopwatch.GetTimestamp();
        TimeSpan patience = link.HasResponded ? limit + QueryTimeout.SlowLogin : limit;
        StatusResult? result = null;
        // The address is read from the data directory. While its disk hangs, every further attempt would keep one more thread.
        if (await link.Turn.WaitAsync(patience))
        {
            // Not inline: connecting may block in files and name resolution.
            Task<StatusResult> work = Task.Run(() => ReadCoreAsync(begin, limit));
            Task released = work.ContinueWith(_ => link.Turn.Release(), TaskScheduler.Default);
            await released.WaitAsync(patience).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (work.IsCompleted) result = await work;
        }
        link.HasResponded = result is not (null or StatusResult.Unresponsive);
        return result ?? new StatusResult.Unresponsive(Stopwatch.GetElapsedTime(begin));
    }

    /// <summary>Closes the connection unless a call is using it. The next call opens a new one.</summary>
    public ValueTask DisconnectAsync() => Interlocked.Exchange(ref link.Session, null)?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task<StatusResult> ReadCoreAsync(long begin, TimeSpan limit)
    {
        for (int attempt = 0; ; attempt++)
        {
            StatusSession? kept = Interlocked.Exchange(ref link.Session, null);
            try
            {
                StatusSession? session = kept?.For(server, settings);
                if (session is null && kept is not null) await kept.DisposeAsync();
                session ??= await StatusSession.OpenAsync(server, settings, limit).WaitAsync(QueryTimeout.Login + limit);
                // The cancellation of a query blocks while the postmaster hangs.
                return await QueryAsync(session, begin, limit).WaitAsync(limit);
            }
            // Whatever it is: a certificate that cannot be read and the like come as exceptions of their own.
            catch (Exception e)
            {
                // Once more on a new connection, because the kept one may have been broken by a restart.
                if (attempt > 0 || kept is null || e is TimeoutException or OperationCanceledException) return Classify(e, begin);
            }
        }
    }

    /// <summary>Afterwards the session is either kept or closed.</summary>
    private async Task<StatusResult> QueryAsync(StatusSession session, long begin, TimeSpan limit)
    {
        using CancellationTokenSource timeout = new(limit);
        StatusResult? result = null;
        try
        {
            return result = new StatusResult.Answered(await session.ReadAsync(timeout.Token), Stopwatch.GetElapsedTime(begin), session.Backend);
        }
        // A promotion fell between two functions.
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.ObjectNotInPrerequisiteState)
        {
            return result = new StatusResult.Answered(await session.ReadAsync(timeout.Token), Stopwatch.GetElapsedTime(begin), session.Backend);
        }
        // The session is kept, because the lock may block a new login too.
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.LockNotAvailable)
        {
            int? holder = await session.LockHolderAsync(timeout.Token);
            return result = new StatusResult.Unresponsive(Stopwatch.GetElapsedTime(begin)) { LockedBy = holder };
        }
        finally
        {
            // An answer that came too late does not displace the connection of a later call, nor outlive the reader.
            if (result is null || timeout.IsCancellationRequested || Interlocked.CompareExchange(ref link.Session, session, null) is not null)
                await session.DisposeAsync();
            else if (link.Owner is null) await DisconnectAsync();
        }
    }

    private StatusResult Classify(Exception e, long begin) => e switch
    {
        PostgresException { SqlState: PostgresErrorCodes.CannotConnectNow or PostgresErrorCodes.AdminShutdown or PostgresErrorCodes.CrashShutdown } p =>
            new StatusResult.NotAccepting(PhaseOf(p), p.MessageText),
        PostgresException { SqlState: PostgresErrorCodes.QueryCanceled or PostgresErrorCodes.LockNotAvailable } =>
            new StatusResult.Unresponsive(Stopwatch.GetElapsedTime(begin)),
        PostgresException p => new StatusResult.Rejected(p.SqlState, p.MessageText),
        OperationCanceledException or TimeoutException => new StatusResult.Unresponsive(Stopwatch.GetElapsedTime(begin)),
        NpgsqlException { InnerException: TimeoutException } => new StatusResult.Unresponsive(Stopwatch.GetElapsedTime(begin)),
        _ => new StatusResult.NotAccepting(ServerPhase.NotListening, ErrorText.Of(e)),
    };

    // All phases have the same SQLSTATE, and the message is translated (lc_messages). The file is gone once a shutdown has finished.
    private ServerPhase PhaseOf(PostgresException e) =>
        e.SqlState is PostgresErrorCodes.CrashShutdown ? ServerPhase.CrashRestart
        : e.SqlState is PostgresErrorCodes.AdminShutdown || PostmasterPidFile.Read(settings.DataDir) is null or { State: PostmasterState.Stopping }
            ? ServerPhase.ShuttingDown
        : ServerPhase.StartingUp;

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.CompareExchange(ref link.Owner, null, this) == this) await DisconnectAsync();
        await server.DisposeAsync();
    }

    /// <summary>What a reader shares with its successors, so that new settings cost no login.</summary>
    private sealed class Link
    {
        public readonly SemaphoreSlim Turn = new(1, 1);
        public volatile StatusReader? Owner;
        public StatusSession? Session;
        public volatile bool HasResponded;
    }
}
