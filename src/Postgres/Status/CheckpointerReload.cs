using System.Diagnostics;
using Npgsql;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Waits until the checkpointer has applied a reload. Only then do commits begin to wait for a synchronous standby.
/// </summary>
internal static class CheckpointerReload
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(2), Poll = TimeSpan.FromMilliseconds(2);

    // The checkpointer applies a pending reload before it enters either wait (checkpointer.c: CheckpointerMain and
    // CheckpointWriteDelay). PostgreSQL 13 does not report the second.
    private const string Waiting = "SELECT pid, wait_event FROM pg_catalog.pg_stat_activity "
        + "WHERE backend_type = 'checkpointer' AND wait_event IN ('CheckpointerMain', 'CheckpointWriteDelay')";

    /// <param name="connection">A session that was opened after the postmaster had signalled the reload.</param>
    /// <param name="controller">The server.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public static async Task AwaitAsync(
        NpgsqlConnection connection, InstanceController controller, CancellationToken cancellation)
    {
        if (await HasWaitedAgainAsync(connection, controller, cancellation)) return;
        // The first checkpoint may have begun before the reload, and the second cannot.
        await using NpgsqlCommand checkpoint = new("CHECKPOINT", connection);
        for (int i = 0; i < 2; i++) await checkpoint.ExecuteNonQueryAsync(cancellation);
    }

    /// <summary>
    /// A wait that is seen once may have begun before the reload. A further signal ends it. If the process has handled
    /// that signal, has slept since, and then shows the same wait, it has entered that wait anew.
    /// </summary>
    private static async Task<bool> HasWaitedAgainAsync(
        NpgsqlConnection connection, InstanceController controller, CancellationToken cancellation)
    {
        (int Pid, string Wait)? signalled = null;
        bool isHandled = false, hasSlept = false;
        for (long began = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(began) < Limit; await Task.Delay(Poll, cancellation))
        {
            if (signalled is { Pid: var pid })
            {
                isHandled = isHandled || ProcFs.HasPendingReload(pid) == false;
                hasSlept = hasSlept || (isHandled && ProcFs.ReadStat(pid)?.State == 'S');
            }
            if (await ReadWaitAsync(connection, cancellation) is not { } seen) continue;
            if (seen == signalled)
            {
                if (hasSlept) return true;
                continue;
            }
            if (!controller.ReloadProcess(seen.Pid)) return false;
            (signalled, isHandled, hasSlept) = (seen, false, false);
        }
        return false;
    }

    private static async Task<(int Pid, string Wait)?> ReadWaitAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = new(Waiting, connection);
        await using NpgsqlDataReader row = await command.ExecuteReaderAsync(cancellation);
        return await row.ReadAsync(cancellation) ? (row.GetInt32(0), row.GetString(1)) : null;
    }
}
