using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Backups;

/// <summary>The input of the <see cref="BackupTracker"/>.</summary>
/// <param name="State">The cluster state, after the member has caught up with the Raft log.</param>
/// <param name="Self">This member.</param>
/// <param name="IsPrimary">Whether this member runs as the primary with a valid lease.</param>
/// <param name="NowMs">Monotonic milliseconds.</param>
/// <param name="UnixMs">The wall clock, for the schedules.</param>
public readonly record struct BackupObservation(ClusterState State, NodeName Self, bool IsPrimary, long NowMs, long UnixMs)
{
    /// <summary>Whether a <see cref="BackupOrder.Propose"/> is in progress.</summary>
    public bool IsProposing { get; init; }

    /// <summary>Whether a survey or an audit is in progress.</summary>
    public bool IsReading { get; init; }

    /// <summary>Whether the last survey or audit has failed.</summary>
    public bool ReadingFailed { get; init; }

    /// <summary>The current step of the work, or null.</summary>
    public string? Progress { get; init; }

    /// <summary>The run as the work has left it; null until the work has ended.</summary>
    public BackupRun? Result { get; init; }
}
