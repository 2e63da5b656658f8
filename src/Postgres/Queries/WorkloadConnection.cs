using Npgsql;

namespace Patroni.Raft.Postgres.Queries;

/// <summary>A test client's connection to one server. It is opened on demand and closed after every failure.</summary>
/// <param name="connectionString">In Npgsql's format, without pooling.</param>
public sealed class WorkloadConnection(string connectionString) : IAsyncDisposable
{
    private readonly NpgsqlDataSource source = new NpgsqlSlimDataSourceBuilder(connectionString).EnableTransportSecurity().Build();
    private NpgsqlConnection? connection;
    private bool warned;

    /// <summary>Whether the last statement was sent. A statement that was not sent has had no effect.</summary>
    public bool Sent { get; private set; }

    /// <summary>
    /// Runs a statement and returns its first row, or null without rows. A commit with a warning counts as failed, because it may be on no standby.
    /// </summary>
    /// <exception cref="Exception">An error for which <see cref="IsExpected"/> is true.</exception>
    public async Task<object[]?> QueryAsync(string sql, params object[] values)
    {
        Sent = false;
        try
        {
            if (connection is null)
            {
                connection = source.CreateConnection();
                connection.Notice += (_, notice) => warned |= notice.Notice.InvariantSeverity == "WARNING";
                await connection.OpenAsync();
            }
            warned = false;
            await using var command = new NpgsqlCommand(sql, connection);
            for (int i = 0; i < values.Length; i++) command.Parameters.Add(new() { Value = values[i] });
            object[]? row = null;
            Sent = true;
            await using (NpgsqlDataReader reader = await command.ExecuteReaderAsync())
            {
                if (await reader.ReadAsync())
                {
                    row = new object[reader.FieldCount];
                    reader.GetValues(row);
                }
                // Rows come before the commit, the end of the result after it.
                while (await reader.NextResultAsync())
                {
                }
            }
            if (warned) throw new NpgsqlException("the commit was answered with a warning");
            return row;
        }
        catch (Exception e) when (IsExpected(e))
        {
            if (!IsReadOnly(e)) await CloseAsync();
            throw;
        }
    }

    /// <summary>Whether a fault of the server or the network can cause the error.</summary>
    public static bool IsExpected(Exception e) =>
        e is NpgsqlException or TimeoutException or IOException or OperationCanceledException or ObjectDisposedException or InvalidOperationException;

    /// <summary>Whether a standby refused a write. The connection stays usable.</summary>
    public static bool IsReadOnly(Exception e) => e is PostgresException { SqlState: PostgresErrorCodes.ReadOnlySqlTransaction };

    /// <summary>One line that is the same for every occurrence of the error.</summary>
    public static string Brief(Exception e) =>
        e is PostgresException p ? $"{p.SqlState} {p.MessageText}" : $"{e.GetType().Name} {e.InnerException?.GetType().Name}";

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await CloseAsync();
        await source.DisposeAsync();
    }

    private async Task CloseAsync()
    {
        if (connection is not null)
        {
            try
            {
                await connection.DisposeAsync();
            }
            catch (Exception e) when (IsExpected(e))
            {
                // It was broken already.
            }
        }
        connection = null;
    }
}
