using System.Diagnostics;
using Npgsql;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Status;

/// <summary>How a change of the names ended.</summary>
/// <param name="Failure">Why PostgreSQL is not proven to have them; null when it is.</param>
/// <param name="Position">A position of the WAL that was flushed after that; 0/0 of a standby.</param>
public readonly record struct NamesInstalled(string? Failure, Lsn Position);

/// <summary>
/// Sets <c>synchronous_standby_names</c>, and believes that commits wait only when every process of PostgreSQL that has a say in it must have the new value.
/// Neither a successful reload nor
/// <c>pg_stat_replication.sync_state</c> says that (measured with 15.18: <c>sync</c> is shown, and commits do not wait, as long as the checkpointer is in the
/// middle of its work).
/// </summary>
public sealed class NamesInstaller(PostgresSettings settings, InstanceController controller, StatusReader? statusReader = null)
{
    private static readonly TimeSpan TakeLimit = TimeSpan.FromSeconds(5), Poll = TimeSpan.FromMilliseconds(5);
    private readonly SynchronousNames file = new(settings);

    // After each of these waits a WAL sender reads its configuration anew before it hears its client (walsender.c: WalSndLoop, WalSndWaitForWal,
    // ProcessPendingWrites). Those of change feeds are in the last three; version 17 writes one of the names otherwise.
    private const string Waits = "'walsendermain', 'walsenderwaitforwal', 'waitforstandbyconfirmation', 'walsenderwritedata'";

    // A syntax error or an unknown parameter cancels the whole reload. A bad value does not (ProcessConfigFileInternal).
    private const string FileError = "SELECT pg_catalog.format('%s line %s (%s)', sourcefile, sourceline, error) FROM pg_catalog.pg_file_settings "
        + "WHERE sourcefile IS NOT NULL AND error <> 'setting could not be applied' LIMIT 1";

    private const string Show = "SHOW synchronous_standby_names";

    /// <summary>
    /// Sets them. The names may be in force, in part or whole, also when it fails.
    /// </summary>
    /// <param name="names">The names; null for the user's own.</param>
    /// <param name="cancellation">Ends it.</param>
    public async Task<NamesInstalled> InstallAsync(SyncNames? names, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.Of(settings, null);
            if (names is null)
            {
                file.Write(null, false);
                return new(controller.Reload() is SignalResult.Refused gone ? gone.Reason : null, default);
            }
            string value = names.ToString();
            bool waited = await DoCommitsWaitAsync(server, cancellation);
            bool isSet = waited && file.MakesCommitsWait(value);
            if (!isSet) file.Write(value, false);
            if (controller.Reload() is SignalResult.Refused refused) return new(refused.Reason, default);
            await using NpgsqlConnection? connection = await OpenWithNamesAsync(server, value, cancellation);
            if (connection is null) return new(await WhyNotTakenAsync(server, value, cancellation), default);
            if (!waited && value.Length > 0) await CheckpointerReload.AwaitAsync(connection, controller, cancellation);
            Lsn position = default;
            if (await TextAsync(connection, "SELECT pg_catalog.pg_is_in_recovery()::text", cancellation) == "false")
            {
                if (await WhyNotTakenBySendersAsync(connection, cancellation) is { } late) return new(late, default);
                position = await AdvanceAsync(connection, cancellation);
            }
            file.Write(value, true);
            return new(null, position);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error) || error is UnauthorizedAccessException)
        {
            return new(error is OperationCanceledException ? "the update timed out or was cancelled" : ErrorText.Of(error), default);
        }
    }

    /// <summary>
    /// Whether commits are known to wait under the present names. Where no connection is left the new ones are set all the same, and proven later: the sessions
    /// that have them all may wait for a standby that is gone, and end only by that.
    /// </summary>
    private async Task<bool> DoCommitsWaitAsync(LocalServer server, CancellationToken cancellation)
    {
        try
        {
            // The open session saves a login just after a promotion, when all clients log in too.
            string? names = await statusReader.TryReadSoonAsync(cancellation) is { } known
                ? known.SynchronousStandbyNames
                : await statusReader.ShortenAsync(token => server.ScalarAsync(Show, token),
                    static _ => true, static status => status.SynchronousStandbyNames, cancellation);
            return names is { Length: > 0 } && file.MakesCommitsWait(names);
        }
        catch (PostgresException full) when (full.SqlState == PostgresErrorCodes.TooManyConnections)
        {
            return false;
        }
    }

    /// <summary>A new session has what the postmaster has, and the postmaster tells its children before it makes another.</summary>
    private static async Task<NpgsqlConnection?> OpenWithNamesAsync(LocalServer server, string value, CancellationToken cancellation)
    {
        for (long began = Stopwatch.GetTimestamp(); ; await Task.Delay(Poll, cancellation))
        {
            bool isLast = Stopwatch.GetElapsedTime(began) >= TakeLimit, hasNames = false;
            NpgsqlConnection connection = await server.OpenAsync(cancellation);
            try
            {
                hasNames = await TextAsync(connection, Show, cancellation) == value;
            }
            finally
            {
                if (!hasNames) await connection.DisposeAsync();
            }
            if (hasNames || isLast) return hasNames ? connection : null;
        }
    }

    private static async Task<string> WhyNotTakenAsync(LocalServer server, string value, CancellationToken cancellation)
    {
        if (await server.ScalarAsync(FileError, cancellation) is { Length: > 0 } error) return $"PostgreSQL ignores reloads until you correct {error}";
        string? shown = await server.ScalarAsync(Show, cancellation);
        string? place = await server.ScalarAsync(
            "SELECT pg_catalog.concat_ws(' line ', sourcefile, sourceline::text) FROM pg_catalog.pg_settings WHERE name = 'synchronous_standby_names'",
            cancellation);
        return $"synchronous_standby_names is '{shown}'{(place is { Length: > 0 } ? $" in {place}" : "")}, but "
            + $"the cluster set '{value}'; remove the overriding setting";
    }

    /// <summary>
    /// Every WAL sender releases commits by its own idea of the names, which it renews between two rounds of its work. One that waits, or that has sent what
    /// was written after the reload and heard of it, has come round. The consumer of a change feed may say nothing for hours.
    /// </summary>
    private static async Task<string?> WhyNotTakenBySendersAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        Lsn after = await AdvanceAsync(connection, cancellation);
        string senders =
            "SELECT coalesce(pg_catalog.string_agg(r.pid::text, ','), '') FROM pg_catalog.pg_stat_replication r LEFT JOIN pg_catalog.pg_stat_activity a ON "
            + "a.pid = r.pid "
            + $"WHERE r.state <> 'backup' AND pg_catalog.lower(coalesce(a.wait_event, '')) NOT IN ({Waits}) AND "
            + $"(r.flush_lsn IS NULL OR r.flush_lsn < '{after}')";
        HashSet<string>? left = null;
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            string[] busy = (await TextAsync(connection, senders, cancellation)).Split(',', StringSplitOptions.RemoveEmptyEntries);
            if (left is null) left = [.. busy];
            else left.IntersectWith(busy);
            if (left.Count == 0) return null;
            if (Stopwatch.GetElapsedTime(began) >= TakeLimit) return $"the WAL senders {string.Join(", ", left)} have not "
                + "applied the new synchronous_standby_names";
            await Task.Delay(Poll, cancellation);
        }
    }

    /// <summary>Writes and flushes a record; returns a position at or after its end that no standby had before.</summary>
    private static async Task<Lsn> AdvanceAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        await RunAsync(connection, InstanceCommands.AdvanceWal, cancellation);
        return Lsn.Parse(await TextAsync(connection, "SELECT pg_catalog.pg_current_wal_flush_lsn()::text", cancellation));
    }

    private static async Task RunAsync(NpgsqlConnection connection, string sql, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = new(sql, connection);
        await command.ExecuteNonQueryAsync(cancellation);
    }

    private static async Task<string> TextAsync(NpgsqlConnection connection, string sql, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = new(sql, connection);
        return (string)(await command.ExecuteScalarAsync(cancellation))!;
    }
}
