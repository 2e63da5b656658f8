namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The checkpoints that a primary writes before a planned stop, while it serves clients.</summary>
/// <param name="BeganMs">When the first one began, in CLOCK_BOOTTIME milliseconds.</param>
public sealed record StopPreparation(long BeganMs)
{
    /// <summary>When the last one ended; null until then.</summary>
    public long? EndedMs { get; init; }
    /// <summary>Whether the preparation ended because the checkpointer made no progress.</summary>
    public bool StoodStill { get; init; }
    /// <summary>Whether an <c>archive_library</c> was still writing its file at the end. A stop would interrupt the library.</summary>
    public bool LibraryIsBusy { get; init; }
    /// <summary>What is being done, for operators.</summary>
    public string Progress { get; init; } = "running a checkpoint";
}
