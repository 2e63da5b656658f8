using System.Net.Sockets;
using Npgsql;

namespace Patroni.Raft.Bench;

/// <summary>SQL as the superuser. Every call on a node opens a new connection.</summary>
internal static class Sql
{
    public static async Task<NpgsqlConnection> OpenAsync(this NodeAddress node, int seconds = 30)
    {
        var session = new NpgsqlConnection(
            $"{ManagedCluster.ConnectionStringOf(node)};Timeout={seconds};Command Timeout={seconds};"
            + "SSL Mode=Disable;GSS Encryption Mode=Disable");
        await session.OpenAsync();
        return session;
    }

    public static async Task<object?> SqlAsync(this NpgsqlConnection session, string sql)
    {
        await using var command = new NpgsqlCommand(sql, session);
        return await command.ExecuteScalarAsync();
    }

    public static async Task<object?> SqlAsync(this NodeAddress node, string sql, int seconds = 30)
    {
        await using var session = await node.OpenAsync(seconds);
        return await session.SqlAsync(sql);
    }

    /// <summary>Waits until an SQL expression is true.</summary>
    public static async Task UntilAsync(this NodeAddress node, string condition, int seconds = 30)
    {
        await using var session = await node.OpenAsync(seconds);
        await Wait.UntilAsync($"{condition} on {node.Name}",
            async () => await session.SqlAsync($"SELECT {condition}") is true, seconds);
    }

    /// <summary>The error of the server or the connection; null after success.</summary>
    public static async Task<Exception?> ErrorOfAsync(Task attempt)
    {
        try
        {
            await attempt;
            return null;
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException or SocketException
            or OperationCanceledException or ObjectDisposedException)
        {
            return e;
        }
    }
}
