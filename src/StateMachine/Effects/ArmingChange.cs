namespace Patroni.Raft.StateMachine.Effects;

/// <summary>What becomes of the arming of the fence after a look at the instance.</summary>
public enum ArmingChange
{
    /// <summary>It stays as it is.</summary>
    Keep,
    /// <summary>The instance may commit: without a lease it is fenced at once, with one when that ends.</summary>
    Arm,
    /// <summary>Nothing is left that may commit, or what runs is not this cluster's.</summary>
    Disarm,
}

/// <summary>What becomes of the durable mark that says that a data directory is the cluster's.</summary>
public enum ManagedMark
{
    /// <summary>It stays as it is.</summary>
    Keep,
    /// <summary>It must be there.</summary>
    Write,
    /// <summary>It must not be there.</summary>
    Remove,
}
