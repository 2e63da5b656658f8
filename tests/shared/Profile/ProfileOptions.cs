namespace Patroni.Raft.Tests.Shared;

/// <summary>The choices that the production profile leaves to a test.</summary>
internal sealed record ProfileOptions
{
    /// <summary>A value for <see cref="Dynamic"/> with which a busy machine causes no failover.</summary>
    public const string LongTimeouts = """{ "ttl": 60, "retry_timeout": 20, "primary_stall_timeout": 300 }""";

    /// <summary>The network of the nodes. Without one, there can be no latency.</summary>
    public NodeNetwork? Network { get; init; }

    /// <summary>The longest round trip between the sites, in seconds. It determines the Raft election timeout.</summary>
    public double MaximumLatency { get; init; }

    /// <summary>JSON that is merged into the initial dynamic configuration.</summary>
    public string Dynamic { get; init; } = "{}";

    /// <summary>JSON that is merged into the configuration file of the node that creates the cluster.</summary>
    public string FirstNode { get; init; } = "{}";
}
