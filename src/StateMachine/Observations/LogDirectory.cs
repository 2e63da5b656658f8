namespace Patroni.Raft.StateMachine.Observations;

/// <summary>A directory with log files.</summary>
/// <param name="Path">The directory.</param>
/// <param name="Bytes">The size of its log files.</param>
/// <param name="IsWithData">Whether it is on the volume of the data directory.</param>
/// <param name="IsWithWal">Whether it is on the volume of the WAL.</param>
public sealed record LogDirectory(string Path, long Bytes, bool IsWithData, bool IsWithWal);
