using Npgsql;

namespace Patroni.Raft.Postgres.Status;

/// <summary>Finds an exclusive lock on a shared catalog that every login reads. Only a session that is already open can see such a lock.</summary>
internal static class CatalogLocks
{
    /// <summary>A statement that reads nothing, but waits for such a lock.</summary>
    internal const string Probe = "SELECT FROM pg_catalog.pg_roles, pg_catalog.pg_database, pg_catalog.pg_db_role_setting WHERE false";

    // A request that still waits in the queue blocks logins too.
    private const string Holder = """
        SELECT coalesce(pid, 0) FROM pg_catalog.pg_lock_status()
        WHERE mode = 'AccessExclusiveLock' AND locktype = 'relation'
          AND relation IN ('pg_catalog.pg_authid'::regclass, 'pg_catalog.pg_database'::regclass, 'pg_catalog.pg_db_role_setting'::regclass)
        ORDER BY granted DESC LIMIT 1
        """;

    /// <summary>Makes a blocked statement fail before the agent gives up the session.</summary>
    internal static async Task LimitWaitsAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = new("SET lock_timeout = '1s'", connection);
        await command.ExecuteNonQueryAsync(cancellation);
    }

    /// <summary>The process that holds the lock; 0 for a prepared transaction, null if no such lock is known.</summary>
    internal static async Task<int?> HolderAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        try
        {
            await using NpgsqlCommand command = new(Holder, connection);
            return await command.ExecuteScalarAsync(cancellation) as int?;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return null;
        }
    }
}
