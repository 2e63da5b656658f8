using System.Text.Json.Nodes;

namespace Patroni.Raft.ChaosTests.Cluster;

/// <summary>What a run wants of its cluster.</summary>
internal sealed record ChaosOptions() : HarnessOptions("chaos", Ttl: 10, LoopWait: 2, RetryTimeout: 3)
{
    public int Nodes { get; init; } = 3;

    /// <summary>Names of nodes begin with it, and end with their number.</summary>
    public string Prefix { get; init; } = "node";

    public int DataNodes => Witness ? Nodes - 1 : Nodes;

    /// <summary>Whether commits wait for all standbys: whoever is elected then has all that was acknowledged.</summary>
    public bool Synchronous { get; init; } = true;

    /// <summary>
    /// Who keeps synchronous_standby_names: null for the configuration, with all standbys for ever; else the product, in this synchronous_mode.
    /// </summary>
    public string? SynchronousMode { get; init; }


    /// <summary>What the WAL tells: <c>logical</c> for change feeds.</summary>
    public string WalLevel { get; init; } = "replica";

    /// <summary>What is merged into the dynamic configuration with which the group begins, as JSON.</summary>
    public string? Dynamic { get; init; }

    /// <summary>Changes a data node's <c>postgresql</c> section.</summary>
    public Action<ChaosNode, JsonNode>? ConfigurePostgres { get; init; }

    /// <summary>Whether the Raft log is on the disk of the data directory.</summary>
    public bool OneDisk { get; init; }

    /// <summary>How long clients wait for a login.</summary>
    public int LoginSeconds { get; init; } = 3;

    /// <summary>How long clients wait for a statement.</summary>
    public int StatementSeconds { get; init; } = 20;

    /// <summary>Whether a power loss gives a node a new boot id, and, as root, drops the pages that were not flushed.</summary>
    public bool HasRealReboots { get; init; } = Settings.Has("CHAOS_REBOOTS");

    /// <summary>Whether the group begins in failsafe mode.</summary>
    public bool Failsafe { get; init; }
}
