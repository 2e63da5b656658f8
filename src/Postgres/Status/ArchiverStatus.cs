namespace Patroni.Raft.Postgres.Status;

/// <summary>pg_stat_archiver.</summary>
/// <param name="Archived">Files that were archived.</param>
/// <param name="LastAttemptFailed">Whether the last failure is newer than the last success.</param>
public sealed record ArchiverStatus(long Archived, bool LastAttemptFailed)
{
    /// <summary>Whether <c>archive_mode</c> is <c>on</c>, so that no standby archives.</summary>
    public bool ArchivesAlone { get; init; }

    /// <summary>Whether <c>archive_command</c> succeeds without copying the file.</summary>
    public bool Discards { get; init; }

    /// <summary>Returns no row on a standby and with <c>archive_mode</c> off.</summary>
    internal const string Query = """
        SELECT archived_count, coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false),
          pg_catalog.current_setting('archive_mode') = 'on',
          coalesce(nullif(pg_catalog.current_setting('archive_library', true), ''), pg_catalog.current_setting('archive_command'))
            IN (':', 'true', '/bin/true', '/usr/bin/true')
        FROM pg_catalog.pg_stat_archiver
        WHERE pg_catalog.current_setting('archive_mode') <> 'off' AND NOT pg_catalog.pg_is_in_recovery()
        """;
}
