using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The long action that is running.</summary>
public sealed record ActionObservation
{
    /// <summary>The running long action, or null.</summary>
    public ActionKind? Running { get; init; }
    /// <summary>Whether the running stop or restart turns clients away already; for a promotion, whether PostgreSQL has the order.</summary>
    public bool Interrupts { get; init; }
    /// <summary>Whether the latest action replaces or removes the files of the data directory. It may have ended.</summary>
    public bool ExchangesData { get; init; }
    /// <summary>Whether the initialization under way has come to the first start of PostgreSQL, on a socket of its own.</summary>
    public bool StartsNewCluster { get; init; }
    /// <summary>The leader from which the running action copies; null when it copies from nobody, or from a replica.</summary>
    public NodeName? CopiedLeader { get; init; }
    /// <summary>Whether the present step of the action reads from that leader.</summary>
    public SourceUse SourceUse { get; init; }
    /// <summary>
    /// Whether what is known of the instance is older than what was done to it last: a fence is under way, or no look began since an action or a fence ended.
    /// </summary>
    public bool IsOutdated { get; init; }
    /// <summary>The latest preparation of a planned stop, or null.</summary>
    public StopPreparation? Preparation { get; init; }
}

/// <summary>Whether a step of a copy reads from the member that was chosen as its source.</summary>
public enum SourceUse
{
    /// <summary>It does, as pg_basebackup and pg_rewind do.</summary>
    Certain,
    /// <summary>A custom method got the member's address, but may restore a backup instead.</summary>
    Possible,
    /// <summary>It does not.</summary>
    None,
}
