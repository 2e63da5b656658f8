using Npgsql;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>
/// Finds out whether the primary runs out of connections or of transaction IDs. No failover ends these outages. The
/// messages have no changing numbers, because each change is an entry in the Raft log.
/// </summary>
internal static class CapacityRehearsal
{
    /// <summary>Half of the age at which PostgreSQL refuses writes.</summary>
    public const long OldAge = 1_000_000_000;

    // The session of the rehearsal does not count, because it ends at once.
    private const string FreeConnectionsSql = """
        SELECT (current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
          - coalesce(current_setting('reserved_connections', true)::int, 0)
          - (SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()))::text
        """;

    /// <summary>The problem of a primary that refuses ordinary roles.</summary>
    public static RehearsalFailure NoConnections { get; } = new(ProblemCodes.NoConnections,
        "max_connections is used up, so the primary refuses new connections of applications; end sessions from "
        + "pg_stat_activity with pg_terminate_backend(), use smaller pools, or raise max_connections");

    /// <summary>Returns the problem if no connection is free, or null.</summary>
    public static async Task<RehearsalFailure?> OfConnectionsAsync(NpgsqlConnection connection, CancellationToken cancellation) =>
        await TextRows.ReadAsync(connection, FreeConnectionsSql, cancellation) is [["0" or ['-', ..]]] ? NoConnections : null;

    /// <summary>Returns the problem if a database has IDs older than <paramref name="oldAge"/>, or null.</summary>
    public static async Task<RehearsalFailure?> OfWraparoundAsync(
        NpgsqlConnection connection, long oldAge, CancellationToken cancellation)
    {
        // An operator may let autovacuum begin later than that. From vacuum_failsafe_age's default on, it is late anyway.
        string oldestSql = $"""
            SELECT {CatalogNames.Bytes("datname::text")} FROM pg_database
            WHERE datconnlimit <> -2 AND greatest(age(datfrozenxid), mxid_age(datminmxid)) > least({oldAge} * 1.6,
              greatest({oldAge}, current_setting('autovacuum_freeze_max_age')::int * 1.25))
            ORDER BY greatest(age(datfrozenxid), mxid_age(datminmxid)) DESC, datname LIMIT 1
            """;
        if (await TextRows.ReadAsync(connection, oldestSql, cancellation) is not [[var database]]) return null;
        string advice = await TextRows.ReadAsync(connection, HolderSql(oldAge / 10), cancellation) switch
        {
            [["slot", var name]] => $"the replication slot {name} holds back VACUUM, so start its consumer or drop it",
            [["prepared", var name]] => $"the prepared transaction {name} holds back VACUUM, so commit it or roll it back",
            [["standby", var name]] => $"a query on the standby {name} holds back VACUUM, so end that query",
            [[_, var process]] => $"the session with process ID {process} holds back VACUUM, so end it",
            _ => "no slot or transaction holds back VACUUM, so look for its errors in the log, and run it in that database",
        };
        return new(ProblemCodes.Wraparound, $"the database {database} has used more than half of its transaction IDs or "
            + $"multixact IDs, and PostgreSQL refuses writes before they wrap around; {advice}");
    }

    /// <summary>Every snapshot is as old as the oldest running transaction, so that transaction comes first.</summary>
    private static string HolderSql(long age) => $"""
        SELECT kind, {CatalogNames.Bytes("name")} FROM (
          SELECT 'slot', slot_name::text, greatest(age(xmin), age(catalog_xmin)), true FROM pg_replication_slots
          UNION ALL SELECT 'prepared', quote_literal(gid), age(transaction), false FROM pg_prepared_xacts
          UNION ALL SELECT 'standby', application_name, age(backend_xmin), true FROM pg_stat_replication
          UNION ALL SELECT 'session', pid::text, greatest(age(backend_xid), age(backend_xmin)),
              backend_xid IS NULL OR age(backend_xid) < age(backend_xmin)
            FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()
        ) holder (kind, name, held, is_snapshot)
        WHERE held > {age} ORDER BY held DESC, is_snapshot, name LIMIT 1
        """;
}
