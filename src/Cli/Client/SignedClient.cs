using Patroni.Raft.Agent.Configuration;

namespace Patroni.Raft.Cli.Client;

/// <summary>A client that proves itself only by signatures, so that no password crosses the network.</summary>
internal sealed class SignedClient : IDisposable
{
    /// <summary>Without <c>raft.password</c> there is nothing to sign with, and the credentials are sent as usual.</summary>
    public SignedClient(FoundCluster found, bool insecure)
    {
        Found = found;
        Cluster = new(found.RaftPassword is null ? found : found with { Ctl = found.Ctl with { Authentication = null } }, insecure, static _ => { });
    }

    public FoundCluster Found { get; }

    public ClusterClient Cluster { get; }

    public ApiClient Api => Cluster.Api;

    /// <summary>A client with a node's secrets, for the given addresses or else for that node.</summary>
    public static SignedClient Of(NodeConfiguration node, IEnumerable<Uri>? addresses = null) =>
        new(new(node.Scope, [.. addresses ?? [new(node.RestApi.Url)]], node.Ctl, "") { RaftPassword = node.Raft.Password }, insecure: false);

    public void Dispose() => Cluster.Dispose();
}
