using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Keeps a standby's password file valid while the replication user has two passwords. The WAL receiver reads the file at every connection, and tries only
/// one password. The file is also checked while the standby streams, so that it is right before the connection breaks.
/// </summary>
internal sealed partial class PassFileManager(LocalInstance instance)
{
    private const long IntervalMs = 1_000;
    private Task running = Task.CompletedTask;
    private long dueMs;
    private bool hadTwo;
    private string lastProblem = "";

    /// <summary>Starts a check in the background if one is due. Called by one thread, while PostgreSQL runs.</summary>
    public void Look(CancellationToken cancellation)
    {
        bool hasTwo = instance.Settings.Replication.SecondPassword is not null;
        // One more check follows the last password change, in case the previous check overwrote the file of a reload.
        if (!(hasTwo || hadTwo) || !running.IsCompleted || BootClock.NowMs < dueMs) return;
        (hadTwo, dueMs) = (hasTwo, BootClock.NowMs + IntervalMs);
        running = Task.Run(() => RefreshAsync(cancellation), cancellation);
    }

    private async Task RefreshAsync(CancellationToken cancellation)
    {
        ILogger log = instance.Logger<PassFileManager>();
        try
        {
            if (!await instance.Configuration.RefreshPassFileAsync(ReplicationPassword.ChooseAsync, cancellation)) return;
            lastProblem = "";
            LogChanged(log, instance.Settings.PgPass);
            // Without the signal, a rejected standby waits for wal_retrieve_retry_interval. A postmaster handles signals once it has written its file.
            if (PostmasterPidFile.Read(instance.Settings.DataDir) is { } file && file.Pid == instance.Controller.Current?.Pid) instance.Controller.Reload();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            string problem = ErrorText.Of(error);
            if (problem != lastProblem) LogFailed(log, instance.Settings.PgPass, problem);
            lastProblem = problem;
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Wrote the replication password that the upstream server accepts to {Path}")]
    private static partial void LogChanged(ILogger logger, string path);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot write the replication password to {Path} (postgresql.pgpass): {Reason}. Retrying")]
    private static partial void LogFailed(ILogger logger, string path, string reason);
}
