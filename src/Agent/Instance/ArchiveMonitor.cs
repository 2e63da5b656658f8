using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Finds out whether a primary's WAL archiving has stopped. pg_stat_archiver counts neither a command that hangs nor one that is not found, so a backlog that
/// does not shrink counts too.
/// </summary>
internal sealed class ArchiveMonitor
{
    private const long PatienceMs = 60_000;
    private (long Archived, long SinceMs)? waiting;

    /// <summary>Takes note of a look, and says whether archiving fails.</summary>
    /// <param name="archiver">PostgreSQL's statistics; null on a standby and with <c>archive_mode</c> off.</param>
    /// <param name="files">WAL files that wait to be archived.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public bool Fails(ArchiverStatus? archiver, int files, long nowMs)
    {
        if (archiver is null || files == 0)
        {
            waiting = null;
            return false;
        }
        if (waiting?.Archived != archiver.Archived) waiting = (archiver.Archived, nowMs);
        return archiver.LastAttemptFailed || nowMs - waiting.Value.SinceMs >= PatienceMs;
    }
}
