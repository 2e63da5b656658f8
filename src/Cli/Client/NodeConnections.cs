using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Raft;

namespace Patroni.Raft.Cli.Client;

/// <summary>Opens the connections to the nodes' REST APIs.</summary>
internal static class NodeConnections
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The limit for a connection with its TLS handshake.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The handler for one client.</summary>
    /// <exception cref="CliException">A certificate file cannot be read.</exception>
    public static SocketsHttpHandler Handler(CtlSettings ctl, bool insecure) => new()
    {
        ConnectCallback = ConnectAsync,
        ConnectTimeout = HandshakeTimeout,
        AllowAutoRedirect = false,
        UseProxy = false, // Nodes are neighbours; a proxy for the internet does not know them.
        SslOptions = ClientTls.Of(ctl, insecure || ctl.Insecure),
    };

    // The kernel of a running host accepts a connection at once. The TLS handshake can take seconds if either side is busy.
    private static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(ConnectTimeout);
        try
        {
            return await PeerApi.ConnectAsync(context, limit.Token);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new TimeoutException();
        }
    }
}
