using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Finds a <c>restore_command</c> in the operator's own files, which can change without a notice to the agent.</summary>
public sealed class RestoreCommandMonitor
{
    private const long PauseMs = 10_000;
    private (PostgresSettings? Settings, long ActionNumber) read;
    private long dueMs;
    private bool isFound;

    /// <summary>Whether a standby has a command. May read the data directory, so the HA loop must not call it.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="actionNumber">Changes with every action, because a clone or a rewind replaces the files.</param>
    public bool Look(PostgresSettings settings, long actionNumber)
    {
        if (ReferenceEquals(read.Settings, settings) && read.ActionNumber == actionNumber && BootClock.NowMs < dueMs) return isFound;
        (read, dueMs) = ((settings, actionNumber), BootClock.NowMs + PauseMs);
        try
        {
            isFound = RestoreCommand.Of(settings) is not null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The last result stays. PostgreSQL cannot read the files either, and keeps its settings.
        }

        return isFound;
    }
}
