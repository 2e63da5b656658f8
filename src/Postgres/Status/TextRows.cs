using System.Text;
using Npgsql;

namespace Patroni.Raft.Postgres.Status;

/// <summary>Reads the result of a query whose columns are all text or bytes.</summary>
internal static class TextRows
{
    /// <summary>The rows, with an empty text for NULL.</summary>
    public static async Task<List<string[]>> ReadAsync(NpgsqlConnection connection, string sql, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = new(sql, connection);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(cancellation);
        List<string[]> rows = [];
        // The server does not check the encoding of its configuration files.
        string Text(int column) => reader.IsDBNull(column) ? "" : Encoding.UTF8.GetString(reader.GetFieldValue<byte[]>(column));
        while (await reader.ReadAsync(cancellation)) rows.Add([.. Enumerable.Range(0, reader.FieldCount).Select(Text)]);
        return rows;
    }
}
