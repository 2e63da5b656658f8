using System.Diagnostics;
using Npgsql;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Asks the local PostgreSQL for its status over one connection, kept open and reopened when it breaks. A call returns within its
/// limit whatever PostgreSQL does; an answer that comes later is thrown away with its connection. One call at a time.
/// </summary>
public sealed class StatusReader : IAsyncDisposable
{
    private readonly LocalServer server;
    private readonly PostgresSettings settings;
    private StatusSession? session;
    private Task connecting = Task.CompletedTask;
    private volatile bool disposed;

    /// <summary>Connects at the first call, if the connection of the one before will not do.</summary>
    /// <param name="settings">Settings of the instance.</param>
    /// <param name="before">The reader for the former settings, which is given up: they change with every promotion, when a look must not take long.</param>
    public StatusReader(PostgresSettings settings, StatusReader? before = null)
    {
        this.settings = settings;
        session = before is null ? null : Interlocked.Exchange(ref before.session, null);
        server = LocalServer.Of(settings, TimeSpan.FromSeconds(30));
    }

    /// <summary>One snapshot.</summary>
    /// <param name="limit">Longest time to wait for it.</param>
    public async Task<StatusResult> ReadAsync(TimeSpan limit)
    {
        long begin = Stopwatch.GetTimestamp();
        if (!connecting.IsCompleted)
        {
            // The way there is read from the data directory. While its disk hangs every further call would keep one more thread.
            await Task.WhenAny(connecting, Task.Delay(limit));
            return new StatusResult.Unresponsive(Stopwatch.GetElapsedTime(begin));
        }
        CancellationTokenSource cancel = new();
        // Not inline: connecting may block in files and name resolution, and cancelling may block in closing.
        Task<Task<StatusResult>> begun = Task.Factory.StartNew(
            () => ReadCoreAsync(begin, cancel.Token), CancellationToken.None, TaskCreationOptions.DenyChildAttach, TaskScheduler.Default);
        connecting = begun;
        Task<StatusResult> work = begun.Unwrap();
        try
        {
            return await work.WaitAsync(limit);
        }
        catch (TimeoutException)
        {
            _ = Task.Run(async () =>
            {
                cancel.Cancel();
                await work.ContinueWith(static _ => { }, TaskScheduler.Default);
                cancel.Dispose();
            });
            return new StatusResult.Unresponsive(Stopwatch.GetElapsedTime(begin));
        }
    }

    /// <summary>Closes the connection unless a call is using it. The next call opens a new one.</summary>
    public ValueTask DisconnectAsync() => Interlocked.Exchange(ref session, null)?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task<StatusResult> ReadCoreAsync(long begin, CancellationToken cancellation)
    {
        for (int attempt = 0; ; attempt++)
        {
            StatusSession? session = Interlocked.Exchange(ref this.session, null);
            bool reused = session is not null;
            try
            {
                if (session?.For(server, settings) is { } same)
                {
                    session = same;
                }
                else
                {
                    if (session is not null) await session.DisposeAsync();
                    session = null;
                    session = await StatusSession.OpenAsync(server, settings, cancellation);
                }
                InstanceStatus status = await session.ReadAsync(cancellation);
                await KeepAsync(session, cancellation);
                return new StatusResult.Answered(status, Stopwatch.GetElapsedTime(begin));
            }
            // The session is kept, because the lock may block a new login too.
            catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.LockNotAvailable && session is not null)
            {
                int? holder = await session.LockHolderAsync(cancellation);
                await KeepAsync(session, cancellation);
                return new StatusResult.Unresponsive(Stopwatch.GetElapsedTime(begin)) { LockedBy = holder };
            }
            // Whatever it is: a certificate that cannot be read and the like come as exceptions of their own.
            catch (Exception e)
            {
                if (session is not null) await session.DisposeAsync();
                // Once more on a new connection: the kept one was broken by a restart, or a promotion fell between two functions.
                if (attempt == 0 && !cancellation.IsCancellationRequested
                    && (reused || e is PostgresException { SqlState: PostgresErrorCodes.ObjectNotInPrerequisiteState }))
                    continue;
                return Classify(e, begin);
            }
        }
    }

    // An answer that came too late does not displace the connection of a later call, nor outlive the reader.
    private async Task KeepAsync(StatusSession session, CancellationToken cancellation)
    {
        if (cancellation.IsCancellationRequested || Interlocked.CompareExchange(ref this.session, session, null) is not null) await session.DisposeAsync();
        else if (disposed && Interlocked.Exchange(ref this.session, null) is { } late) await late.DisposeAsync();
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
        disposed = true;
        if (Interlocked.Exchange(ref this.session, null) is { } session) await session.DisposeAsync();
        await server.DisposeAsync();
    }
}
