using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// The jobs of pg_cron in the copy of a cluster. They would act on the systems around the original a second time.
/// </summary>
internal static class CronJobs
{
    // pg_cron runs only the jobs of this database. An invalid database admits no login.
    private const string DatabaseSql = """
        SELECT datname::text FROM pg_database
        WHERE datname = coalesce(current_setting('cron.database_name', true), 'postgres')
          AND datallowconn AND datconnlimit <> -2
        """;

    private const string ExtensionSql = "SELECT extname::text FROM pg_extension WHERE extname = 'pg_cron'";

    // The table's trigger fails if the copy does not preload pg_cron.
    private const string DeactivateSql = """
        SET session_replication_role = replica;
        WITH stopped AS (UPDATE cron.job SET active = false WHERE active RETURNING jobid)
        SELECT string_agg(jobid::text, ', ' ORDER BY jobid) FROM stopped
        """;

    /// <summary>
    /// Deactivates all jobs in a server that was started privately. Returns a note for the operator, or null without
    /// jobs.
    /// </summary>
    internal static async Task<string?> DeactivateAsync(
        string sockets, PostgresSettings settings, CancellationToken cancellation)
    {
        await using LocalServer server = LocalServer.InPrivate(sockets, settings);
        if (await server.ScalarAsync(DatabaseSql, cancellation) is not { Length: > 0 } database) return null;
        await using LocalServer schedule = LocalServer.InPrivate(sockets, settings with { Database = database });
        if (await schedule.ScalarAsync(ExtensionSql, cancellation) is not { Length: > 0 }) return null;
        return await schedule.ScalarAsync(DeactivateSql, cancellation) is { Length: > 0 } jobs
            ? $"The copy does not run the pg_cron jobs of the original. To activate them, run in the database {database}: "
                + $"UPDATE cron.job SET active = true WHERE jobid IN ({jobs})"
            : null;
    }
}
