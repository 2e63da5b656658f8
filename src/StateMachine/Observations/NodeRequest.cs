namespace Patroni.Raft.StateMachine.Observations;

/// <summary>What an operator may ask of one node.</summary>
public enum NodeRequest
{
    /// <summary>Nothing.</summary>
    None,
    /// <summary>Restart PostgreSQL.</summary>
    Restart,
    /// <summary>Throw the data away and clone again.</summary>
    Reinitialize,
}
