namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The space of a file system.</summary>
/// <param name="FreeBytes">The space that this user can still write.</param>
/// <param name="TotalBytes">The size.</param>
public readonly record struct VolumeSpace(long FreeBytes, long TotalBytes)
{
    /// <summary>The free space below which the volume is low. It has two measures, so that no tiny or huge volume is always low.</summary>
    public long LowBytes => Math.Min(TotalBytes / 10, 1L << 30);

    /// <summary>Whether little space is left.</summary>
    public bool IsLow => FreeBytes < LowBytes;
}
