namespace Patroni.Raft.StateMachine.Backups;

/// <summary>What the operator asks of an expiry. The default is the expiry after a backup.</summary>
/// <param name="Keep">The number of full backups to keep; null for the configured retention.</param>
/// <param name="ReleasesClean">Whether the last good backup may expire.</param>
/// <param name="Backup">The label of the only backup to delete, with the backups that depend on it.</param>
public sealed record ExpiryRequest(int? Keep = null, bool ReleasesClean = false, string? Backup = null);

/// <summary>What an expiry keeps.</summary>
/// <param name="Kept">The number of full backups.</param>
/// <param name="KeepsAllWal">Whether all WAL of these backups stays, whatever the options of pgBackRest say.</param>
public sealed record ExpiryPlan(long Kept, bool KeepsAllWal)
{
    /// <summary>The last good backup, if it is not the newest backup.</summary>
    public StoredBackup? Held { get; init; }

    /// <summary>Why more backups stay than were asked for, with the next step; or null.</summary>
    public string? Notice { get; init; }

    /// <summary>Why nothing may be deleted, with the next step; or null.</summary>
    public string? Refusal { get; init; }
}
