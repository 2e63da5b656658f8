namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>What a test wants of its cluster.</summary>
internal sealed record ClusterOptions() : HarnessOptions(TestCluster.Scope, Ttl: 5, LoopWait: 1, RetryTimeout: 1.5)
{
    /// <summary>Data nodes of the first formation, node1...</summary>
    public int DataNodes { get; init; } = 3;

    /// <summary>Whether the Raft ports are reached through proxies, which a scenario can cut while everything else goes on.</summary>
    public bool RaftProxies { get; init; }

    /// <summary>Whether the Raft group lives on the ports of the REST APIs.</summary>
    public bool OnePort { get; init; }

    /// <summary>The dynamic configuration of the bootstrap as JSON, in place of the usual one with the options' seconds.</summary>
    public string? Dynamic { get; init; }

    /// <summary>A lease that outlives every hiccup of a loaded machine, for scenarios in which nothing may change hands.</summary>
    public static ClusterOptions Calm { get; } = new() { Ttl = 30, RetryTimeout = 10 };
}
