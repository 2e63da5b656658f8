using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Keeps a standby's password file valid: after the file was deleted or changed, and while the replication user has two
/// passwords. The WAL receiver reads the file at every connection, and tries only one password. The file is also checked while
/// the standby streams, so that it is right before the connection breaks.
/// </summary>
internal sealed partial class PassFileManager(LocalInstance instance)
{
    private const long IntervalMs = 1_000;
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private readonly BackgroundJob<bool> job = instance.Jobs.Create<bool>("writing the password file (postgresql.pgpass)");
    private bool hadTwo;

    /// <summary>Starts a check in the background if one is due. Called by one thread.</summary>
    public void Look(ServerView server, bool isActionRunning, CancellationToken cancellation)
    {
        if (server is ServerStopped or ServerRemnants or PrimaryServer || instance.Settings.Replication.Password is null) return;
        bool hasTwo = instance.Settings.Replication.SecondPassword is not null;
        // One more check follows the last password change, in case the previous check overwrote the file of a reload.
        bool rotates = hasTwo || hadTwo;
        // An action writes the file for a new upstream before postgresql.conf names that upstream.
        if (isActionRunning && !rotates) return;
        // Two agents on one host may share the file. They must not keep overwriting each other while both standbys stream.
        bool comparesContent = rotates || server is not StandbyServer { IsStreaming: true };
        if (job.Start(IntervalMs, ending => RepairAsync(comparesContent, ending), cancellation)) hadTwo = hasTwo;
    }

    /// <summary>Returns whether the file was written.</summary>
    private async Task<bool> RepairAsync(bool comparesContent, CancellationToken cancellation)
    {
        string path = instance.Settings.PgPass;
        bool exists = DurableFile.TryRead(path) is { Length: > 0 };
        // libpq ignores a password file to which the group or others have any access.
        if (exists && (File.GetUnixFileMode(path) & ~(Private | UnixFileMode.UserExecute)) != 0) File.SetUnixFileMode(path, Private);
        if (exists && !comparesContent) return false;
        if (!await instance.Configuration.RefreshPassFileAsync(ReplicationPassword.ChooseAsync, cancellation)) return false;
        ILogger log = instance.Logger<PassFileManager>();
        LogChanged(log, path);
        // Without the signal, a rejected standby waits for wal_retrieve_retry_interval.
        instance.Controller.Reload();
        return true;
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Wrote the replication password for the upstream server to {Path}")]
    private static partial void LogChanged(ILogger logger, string path);
}
