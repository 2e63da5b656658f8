namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The space of a file system.</summary>
/// <param name="FreeBytes">The space that this user can still write.</param>
/// <param name="TotalBytes">The size.</param>
public readonly record struct VolumeSpace(long FreeBytes, long TotalBytes)
{
    /// <summary>Whether little is left by both measures, so that neither a tiny nor a huge volume is always low.</summary>
    public bool IsLow => FreeBytes < Math.Min(TotalBytes / 10, 1L << 30);
}
