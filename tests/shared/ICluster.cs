namespace Patroni.Raft.Tests.Shared;

/// <summary>The part of a cluster that proxies, clients and the production profile need.</summary>
internal interface ICluster
{
    /// <summary>The directory for configuration files and logs. It is removed with the cluster.</summary>
    string Root { get; }

    /// <summary>The directory of the PostgreSQL programs.</summary>
    string PostgresBinaries { get; }

    IReadOnlyList<HarnessNode> Nodes { get; }

    IReadOnlyList<HarnessNode> DataNodes => [.. Nodes.Where(static node => !node.IsWitness)];
}
