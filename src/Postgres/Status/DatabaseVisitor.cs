using System.Runtime.CompilerServices;
using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;

namespace Patroni.Raft.Postgres.Status;

/// <summary>A row of pg_database.</summary>
/// <param name="Oid">The name of its directories.</param>
/// <param name="Name">Its name.</param>
/// <param name="IsOpen">Whether it allows connections, and no DROP DATABASE has left it invalid.</param>
/// <param name="IsTemplate">Whether it is marked as a template.</param>
/// <param name="IsLocked">Whether a login would wait, because the database is being copied or a catalog is locked.</param>
internal sealed record ListedDatabase(string Oid, string Name, bool IsOpen, bool IsTemplate, bool IsLocked);

/// <summary>The result of a check in one database. <paramref name="Value"/> is meaningless after a failure.</summary>
internal sealed record Visit<T>(string Database, T? Value, VisitFailure? Failure);

/// <summary>The work of a check in one database.</summary>
internal delegate Task<T> VisitWork<T>(LocalServer server, NpgsqlConnection connection, CancellationToken cancellation);

/// <summary>
/// Takes a check through the databases of a server, one at a time and within the server's <see cref="VisitBudget"/>.
/// It begins no login that would wait for a lock.
/// </summary>
/// <param name="home">The server, with the database in which the others are looked up. It only serves as a pattern.</param>
/// <param name="limit">The time limit of each statement.</param>
/// <param name="budget">The budget of the server.</param>
internal sealed class DatabaseVisitor(LocalServer home, TimeSpan limit, VisitBudget budget)
{
    private const long FreshListMs = 1_000, LockPatienceMs = 5_000, WorkPerListing = 10;

    // CREATE, ALTER and DROP DATABASE wait only 5 s for other sessions to end, so a visit must not queue for long.
    private const string LockTimeout = "2s";

    private static readonly TimeSpan LockPause = TimeSpan.FromMilliseconds(500), AnswerMargin = TimeSpan.FromSeconds(5);

    private static readonly string ListSql = $"""
        SELECT oid::text, {CatalogNames.Bytes("datname::text")}, (datallowconn AND datconnlimit <> -2)::text, datistemplate::text,
          (oid IN (SELECT coalesce(objid, database) FROM pg_locks WHERE (relation < 16384 AND mode = 'AccessExclusiveLock')
            OR (locktype = 'object' AND classid = 'pg_database'::regclass AND mode IN ('ShareLock', 'AccessExclusiveLock'))))::text
        FROM pg_database ORDER BY datname
        """;

    public VisitBudget Budget => budget;

    /// <summary>For the local instance. pgaudit leaves the visits out, unless they make changes.</summary>
    public static DatabaseVisitor Of(PostgresSettings settings, TimeSpan limit, bool makesChanges = false) => new(
        makesChanges ? LocalServer.Of(settings, null) : LocalServer.ForPolling(settings, null), limit, VisitBudget.Of(settings.DataDir));

    /// <summary>The work that only runs one query.</summary>
    public static VisitWork<List<string[]>> Rows(string sql) =>
        (_, connection, cancellation) => TextRows.ReadAsync(connection, sql, cancellation);

    /// <summary>Runs one query in the home database, and throws its error.</summary>
    public Task<List<string[]>> QueryAsync(string sql, CancellationToken cancellation) => RunAsync(Rows(sql), cancellation);

    /// <summary>Does the work in one database, by default the home database, and throws its error.</summary>
    public async Task<T> RunAsync<T>(VisitWork<T> work, CancellationToken cancellation, string? database = null)
    {
        using QueryTimeout timeout = new(limit + AnswerMargin, cancellation);
        await using LocalServer server = home.Visiting(
            budget, database, $"-c lock_timeout={LockTimeout} -c statement_timeout={(long)limit.TotalMilliseconds}");
        await using NpgsqlConnection connection = await server.OpenAsync(timeout);
        return await work(server, connection, timeout.Token);
    }

    /// <summary>Visits every open database, and waits briefly for those that are locked.</summary>
    /// <exception cref="NpgsqlException">The databases cannot be listed.</exception>
    public IAsyncEnumerable<Visit<T>> VisitAllAsync<T>(VisitWork<T> work, CancellationToken cancellation) =>
        VisitAsync(work, static all => all.Where(static one => one.IsOpen), static _ => true, cancellation);

    /// <summary>Gives one result for each chosen database. Locked databases come last.</summary>
    /// <param name="work">The check.</param>
    /// <param name="choose">Selects and orders the databases.</param>
    /// <param name="hasTime">Gets the milliseconds since the first visit began, and tells whether another may begin.</param>
    /// <param name="cancellation">Ends the visits with an exception.</param>
    /// <exception cref="NpgsqlException">The databases cannot be listed.</exception>
    public async IAsyncEnumerable<Visit<T>> VisitAsync<T>(
        VisitWork<T> work, Func<List<ListedDatabase>, IEnumerable<ListedDatabase>> choose, Func<long, bool> hasTime,
        [EnumeratorCancellation] CancellationToken cancellation)
    {
        HashSet<string> locked = [];
        long staleMs = 0;
        Queue<string> pending = new(choose(await ListAsync()).Select(static one => one.Name));
        long beganMs = BootClock.NowMs, visitedMs = beganMs;
        for (bool isFirst = true; pending.TryDequeue(out string? database); isFirst = false)
        {
            bool mayBegin = isFirst || hasTime(BootClock.NowMs - beganMs);
            if (mayBegin && BootClock.NowMs >= staleMs) await ListAsync();
            if (mayBegin && !locked.Contains(database))
            {
                yield return await TryAsync(work, database, cancellation);
                visitedMs = BootClock.NowMs;
            }
            else if (!mayBegin || BootClock.NowMs - visitedMs > LockPatienceMs)
            {
                yield return new(database, default, new(locked.Contains(database) ? VisitObstacle.Locked : VisitObstacle.NotReached));
            }
            else
            {
                // Autovacuum and CREATE DATABASE often hold such a lock for a moment.
                pending.Enqueue(database);
                if (!pending.All(locked.Contains)) continue;
                await Task.Delay(LockPause, cancellation);
                staleMs = 0;
            }
        }

        async Task<List<ListedDatabase>> ListAsync()
        {
            long askedMs = BootClock.NowMs;
            List<ListedDatabase> all = [.. (await QueryAsync(ListSql, cancellation))
                .Select(static row => new ListedDatabase(row[0], row[1], row[2] == "true", row[3] == "true", row[4] == "true"))
                .DistinctBy(static one => one.Name)];
            locked = [.. all.Where(static one => one.IsLocked).Select(static one => one.Name)];
            // Reading pg_locks stops other sessions from taking locks, and a login can be slow.
            staleMs = BootClock.NowMs + Math.Max(FreshListMs, WorkPerListing * (BootClock.NowMs - askedMs));
            return all;
        }
    }

    private async Task<Visit<T>> TryAsync<T>(VisitWork<T> work, string database, CancellationToken cancellation)
    {
        try
        {
            return new(database, await RunAsync(work, cancellation, database), null);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error) && !cancellation.IsCancellationRequested)
        {
            return new(database, default, VisitFailure.Of(error));
        }
    }
}
