using Npgsql;

namespace Patroni.Raft.Tests.Shared;

/// <summary>The row count and a hash of every table in the schema <c>public</c>.</summary>
internal static class TableContents
{
    public static async Task<string> ReadAsync(string connectionString)
    {
        await using var connection = new NpgsqlConnection($"{connectionString};Timeout=60;Command Timeout=300;Timezone=UTC");
        await connection.OpenAsync();
        await using var tables = new NpgsqlCommand("""
            SELECT 'SELECT concat_ws(''; '', ' || string_agg(format(
              $$(SELECT concat(%1$L, ' ', count(*), ' rows, hash ', sum(hashtextextended(t::text, 0))) FROM %1$I t)$$,
              tablename), ', ' ORDER BY tablename) || ')'
            FROM pg_tables WHERE schemaname = 'public'
            """, connection);
        await using var contents = new NpgsqlCommand((string?)await tables.ExecuteScalarAsync(), connection);
        return (string)(await contents.ExecuteScalarAsync())!;
    }
}
