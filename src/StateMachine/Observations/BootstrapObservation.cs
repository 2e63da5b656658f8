namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The input for the initialization of a cluster.</summary>
public sealed record BootstrapObservation
{
    /// <summary>Initial dynamic configuration: what the data that are adopted had last, else <c>bootstrap.dcs</c>.</summary>
    public string ConfigJson { get; init; } = "{}";
    /// <summary>Why the configuration that came with the data cannot be the cluster's; null when it can, or none came.</summary>
    public string? ConfigProblem { get; init; }
    /// <summary>Voters of the initial group.</summary>
    public int ExpectedPeers { get; init; } = 1;
}
