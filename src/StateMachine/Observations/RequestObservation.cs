namespace Patroni.Raft.StateMachine.Observations;

/// <summary>A request to restart or re-clone this member.</summary>
public sealed record RequestObservation
{
    /// <summary>An operator's request to this node.</summary>
    public NodeRequest Kind { get; init; }
    /// <summary>How long the requested restart may take to start PostgreSQL, in milliseconds; null for the configured time.</summary>
    public long? TimeoutMs { get; init; }
    /// <summary>The restored data with which the requested restart is to come back; null for the data that are there.</summary>
    public RestoredData? Restored { get; init; }
    /// <summary>Whether a clone takes the leader's data and nobody else's, because an operator said so.</summary>
    public bool CloneFromLeader { get; init; }
    /// <summary>Whether an operator asked for a clone that is not done.</summary>
    public bool IsCloneAsked { get; init; }
}
