namespace Patroni.Raft.StateMachine.Observations;

/// <summary>Kinds of long actions.</summary>
public enum ActionKind
{
    /// <summary>initdb or custom bootstrap.</summary>
    Initialize,
    /// <summary>Start as primary.</summary>
    StartPrimary,
    /// <summary>Start as standby.</summary>
    StartStandby,
    /// <summary>Promote.</summary>
    Promote,
    /// <summary>Point a running standby to another upstream.</summary>
    Follow,
    /// <summary>Stop.</summary>
    Stop,
    /// <summary>Restart as what it is.</summary>
    Restart,
    /// <summary>pg_rewind.</summary>
    Rewind,
    /// <summary>Clone into an empty directory.</summary>
    Clone,
    /// <summary>Clear the data directory.</summary>
    RemoveData,
    /// <summary>Copy logical slots of the primary, with a restart.</summary>
    CopySlots,
    /// <summary>Give the data a new incarnation.</summary>
    RenewIncarnation,
    /// <summary>pg_upgrade.</summary>
    Upgrade,
    /// <summary>Bring the directories in line with the major version in effect.</summary>
    ChangeVersion,
}
