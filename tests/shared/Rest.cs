using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Tests.Shared;

/// <summary>An answer of the REST API; status 0 when there was none.</summary>
internal sealed record ApiAnswer(int Status, string Body)
{
    public JsonNode? Json
    {
        get
        {
            try
            {
                return Body.Length == 0 ? null : JsonNode.Parse(Body);
            }
            catch (JsonException)
            {
                return null;
            }
        }
    }
}

/// <summary>HTTP requests that never throw: a node that is down is an answer too.</summary>
internal static class Rest
{
    /// <summary>Whoever has the cluster's secret signs with it.</summary>
    private static readonly HttpRequestOptionsKey<NodeKey?> Key = new("key");

    private static readonly HttpClient Plain = NewClient(trust: null);
    private static readonly ConcurrentDictionary<string, HttpClient> Secured = new();

    /// <summary>From now on, requests to this API verify its certificate with the authority, and carry the login.</summary>
    public static void Trust(string apiUrl, string authority, string user, string password)
    {
        HttpClient client = NewClient(new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck,
            CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(authority) },
        });
        client.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{password}")));
        Secured[apiUrl] = client;
    }

    public static async Task<ApiAnswer> SendAsync(HttpMethod method, string url, JsonNode? body = null, int seconds = 10, NodeKey? key = null)
    {
        using var request = new HttpRequestMessage(method, url);
        HttpClient client = Secured.GetValueOrDefault(request.RequestUri!.GetLeftPart(UriPartial.Authority), Plain);
        request.Options.Set(Key, key);
        // Written out first: Patroni wants a Content-Length.
        if (body is not null) request.Content = new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(seconds));
        try
        {
            using HttpResponseMessage answer = await client.SendAsync(request, limit.Token);
            return new((int)answer.StatusCode, await answer.Content.ReadAsStringAsync(limit.Token));
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or OperationCanceledException or IOException)
        {
            return new(0, e.Message);
        }
    }

    private static HttpClient NewClient(X509ChainPolicy? trust) => new(new NodeSigning(
        static request => request.Options.TryGetValue(Key, out NodeKey? key) ? key : null,
        new SocketsHttpHandler
        {
            PooledConnectionLifetime = TimeSpan.FromSeconds(5), ConnectTimeout = TimeSpan.FromSeconds(5),
            SslOptions = { CertificateChainPolicy = trust },
        }))
    {
        Timeout = Timeout.InfiniteTimeSpan,
    };
}
