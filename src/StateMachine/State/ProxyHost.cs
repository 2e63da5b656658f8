using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>A host on which <c>proxy setup</c> has configured HAProxy, and optionally PgBouncer.</summary>
/// <param name="Address">The address under which the members reach the host. It identifies the proxy.</param>
/// <param name="Port">HAProxy's port for the primary.</param>
/// <param name="StatusPort">HAProxy's port for health checks.</param>
/// <param name="PoolerPort">The port of PgBouncer, or 0.</param>
/// <param name="Endpoint">The name that clients use.</param>
/// <param name="Servers">The addresses of the members that the configuration contains.</param>
/// <param name="Authorities">The digests of the CAs that the proxy trusts. The first has signed its certificate.</param>
public sealed record ProxyHost(
    string Address, int Port, int StatusPort, int PoolerPort, string Endpoint,
    ImmutableArray<string> Servers, ImmutableArray<string> Authorities)
{
    /// <summary>HAProxy's port for the replicas. It is 0 for a proxy that was registered before feature level 11.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int ReplicaPort { get; init; }

    /// <summary>The port whose connections pass through all programs of the proxy.</summary>
    public int ClientPort() => PoolerPort == 0 ? Port : PoolerPort;

    /// <summary>A digest of this record. A running HAProxy shows the digest of the record that it was configured from.</summary>
    public string Version() => StableHash.Of(
        $"{Address} {Port} {StatusPort} {PoolerPort} {Endpoint} {string.Join(' ', Servers.Concat(Authorities))}"
        + (ReplicaPort == 0 ? "" : $" {ReplicaPort}")).ToString("x8");
}

/// <summary>A proxy was set up, updated or removed.</summary>
/// <param name="Address">The address of its host.</param>
/// <param name="Removed">Whether it was removed.</param>
public sealed record ProxyChanged(string Address, bool Removed) : ClusterEvent;
