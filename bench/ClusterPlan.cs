using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench;

/// <summary>What a cluster under test is formed with.</summary>
internal sealed record ClusterPlan(Timing Timing)
{
    public int Nodes { get; init; } = 3;

    /// <summary><c>synchronous_mode</c> (on or quorum); null for asynchronous replication.</summary>
    public string? SynchronousMode { get; init; }

    /// <summary>The name of the cluster.</summary>
    public string Scope { get; init; } = "bench";

    /// <summary>Whether the nodes' own connections are protected, without which members are neither added nor removed by the command line.</summary>
    public bool HasPassword { get; init; }

    /// <summary>Whether every host has a network of its own, from which it can be cut off.</summary>
    public bool IsApart { get; init; }

    /// <summary>How often the REST API is asked while the cluster forms.</summary>
    public TimeSpan PollInterval { get; init; } = TimeSpan.FromMilliseconds(20);

    /// <summary>Changes the configuration of a node just before it is written.</summary>
    public Action<NodeAddress, JsonObject>? Adjust { get; init; }
}
