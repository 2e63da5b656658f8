using System.Net;
using System.Net.Sockets;
using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Agent.Raft;

/// <summary>
/// Sends requests to the REST APIs of other nodes: signed with the cluster's secret, with the certificates of the <c>ctl</c> section as it is now.
/// </summary>
public sealed class PeerApi(ConfigurationStore configuration, RequestKey? key) : IDisposable
{
    private readonly Lock gate = new();
    private (CtlSettings Settings, HttpClient Http)? client;

    /// <summary>Sends JSON.</summary>
    /// <param name="url">Where.</param>
    /// <param name="addressee">The agent that may serve the request; null for any agent.</param>
    /// <param name="json">The body.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="IOException">A certificate cannot be used; the message names it.</exception>
    /// <exception cref="HttpRequestException">Nobody answers.</exception>
    public async Task<HttpResponseMessage> PostAsync(string url, Addressee? addressee, byte[] json, CancellationToken cancellation)
    {
        CtlSettings ctl = configuration.Current.Ctl;
        // With raft.password the signature is enough; a password is not shown to whoever reads along.
        for (BasicCredentials? user = key is NodeKey ? null : ctl.Authentication; ; user = user.Second)
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, ctl.Secure(new(url))) { Content = new ByteArrayContent(json) };
            request.Content.Headers.ContentType = new("application/json");
            addressee?.AddTo(request.Headers);
            if (user is not null)
                request.Headers.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user.Username}:{user.Password}")));
            HttpResponseMessage answer = await Client(ctl).SendAsync(request, cancellation);
            if (answer.StatusCode != HttpStatusCode.Unauthorized || user?.Second is null) return answer;
            answer.Dispose();
        }
    }

    /// <inheritdoc/>
    public void Dispose() => client?.Http.Dispose();

    /// <summary>Opens the TCP connection of a request to a node.</summary>
    public static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellation)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            var peer = context.DnsEndPoint;
            await socket.ConnectAsync(await HostLookup.AddressesAsync(peer.Host, cancellation), peer.Port, cancellation);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private HttpClient Client(CtlSettings ctl)
    {
        lock (gate)
        {
            // The very section: after a reload its files may hold other certificates under the same names.
            if (client is { } known && ReferenceEquals(known.Settings, ctl)) return known.Http;
            var handler = new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false, SslOptions = NodeRequestTls.Of(ctl, ctl.Insecure) };
            handler.ConnectCallback = ConnectAsync;
            // The one before is left to who asks by it at this moment: its end would be taken for no answer, which in failsafe mode costs the primary.
            client = (ctl, new(new NodeSigning(_ => key, handler)) { Timeout = Timeout.InfiniteTimeSpan });
            return client.Value.Http;
        }
    }
}
