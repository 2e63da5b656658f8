using System.Net.Sockets;
using Npgsql;

namespace Patroni.Raft.Bench;

/// <summary>SQL on sessions that stay open, and on sessions with a short timeout.</summary>
internal static class Sessions
{
    public static async Task<NpgsqlConnection> OpenAsync(this HarnessNode node, int seconds = 30)
    {
        // A cancelled commit would be acknowledged without a standby, so a timeout breaks the connection.
        var session = new NpgsqlConnection(
            $"{node.ConnectionString()};Timeout={seconds};Command Timeout={seconds};Cancellation Timeout=-1");
        await session.OpenAsync();
        return session;
    }

    public static async Task<object?> SqlAsync(this NpgsqlConnection session, string sql)
    {
        await using var command = new NpgsqlCommand(sql, session);
        return await command.ExecuteScalarAsync();
    }

    /// <summary>Runs a statement on a new session. Returns the error of the server or the connection, or null.</summary>
    public static async Task<Exception?> ErrorOfAsync(this HarnessNode node, string sql, int seconds)
    {
        try
        {
            await using NpgsqlConnection session = await node.OpenAsync(seconds);
            await session.SqlAsync(sql);
            return null;
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException or SocketException
            or OperationCanceledException or ObjectDisposedException)
        {
            return e;
        }
    }
}
