using Microsoft.Extensions.Logging;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Agent.Node;

/// <summary>Kills the server that this member has left in a former data directory, before the first decision.</summary>
internal static partial class FormerServerFence
{
    /// <summary>Returns why the agent must not start, or null.</summary>
    public static string? Run(ManagedDirectory managed, PostgresSettings settings, string group, ILogger log)
    {
        try
        {
            while (managed.FindFormerServer(settings, group) is { } server)
            {
                if (AgentLock.WhoHas(DirectoryIdentity.WorkingDirectoryOf(server.Pid)) is not null) return null;
                LogFence(log, server.DataDir, settings.DataDir);
                MarkCopy(server, settings, log);
                if (ManagedDirectory.Fence(server, Fencing.Limit) is { } left)
                {
                    return $"this member's former PostgreSQL server in {server.DataDir} cannot be killed ({left}); "
                        + "stop that server or reboot the host, and start the agent again";
                }
            }
            return null;
        }
        catch (IOException error)
        {
            return $"cannot check whether PostgreSQL still runs in a former data directory: {ErrorText.Of(error)}";
        }
    }

    /// <summary>This comes first, because the next agent finds no server. A failure must not prevent the fence.</summary>
    private static void MarkCopy(FormerServer server, PostgresSettings settings, ILogger log)
    {
        try
        {
            // A directory with another system identifier is no copy, but the result of an upgrade or a mistake.
            string former = DirectoryIdentity.WorkingDirectoryOf(server.Pid);
            if (DataDirectory.ReadSystemIdentifier(settings.DataDir) != DataDirectory.ReadSystemIdentifier(former)) return;
            new StandbyMarkFile(settings.DataDir, settings.Name)
                .NoteReplacement(sparesBackup: !DirectoryIdentity.IsReplaced(settings.DataDir, server.Pid));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogUnmarked(log, settings.DataDir, ErrorText.Of(error));
        }
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "Cannot mark {DataDir} as a copy of a running server: {Reason}. "
        + "The copy may be corrupt, so re-clone this member with patroni-raft reinit")]
    private static partial void LogUnmarked(ILogger log, string dataDir, string reason);

    [LoggerMessage(Level = LogLevel.Critical, Message = "Fencing this member's former PostgreSQL server in {Former}, "
        + "because postgresql.data_dir ({DataDir}) is now another directory")]
    private static partial void LogFence(ILogger log, string former, string dataDir);
}
