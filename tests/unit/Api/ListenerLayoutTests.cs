using System.Net;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Api;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Routing;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Transport;
using Patroni.Raft.UnitTests.Raft;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>Every route responds in the same way on its own port and on the Raft port, with and without TLS.</summary>
public sealed class ListenerLayoutTests : IDisposable
{
    private readonly string certificateFile = Path.GetTempFileName();

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public async Task Responses_equal_those_of_a_plain_port(bool isShared, bool hasTls)
    {
        List<string> expected = await RequestAllAsync(isShared: false, hasTls: false);

        Assert.Contains("GET /metrics: 200 text/plain", expected);
        Assert.Equal(expected, await RequestAllAsync(isShared, hasTls));
    }

    public void Dispose() => File.Delete(certificateFile);

    private async Task<List<string>> RequestAllAsync(bool isShared, bool hasTls)
    {
        using var authority = new Authority();
        using X509Certificate2 certificate = authority.Issue("localhost", isServer: true);
        await File.WriteAllLinesAsync(certificateFile,
            [certificate.ExportCertificatePem(), certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem()]);
        IPEndPoint address = HandshakeGateTests.FreePort();
        var identity = new GroupIdentity(Guid.NewGuid(), 1);
        await using PeerListener raft = PeerListener.Start(
            address, null, () => identity, new(), new HandshakeGateTests.Nobody(), NullLogger.Instance, isShared: isShared);
        ApiOptions options = ApiFixture.Options with
        {
            Port = isShared ? address.Port : 0,
            Tls = hasTls ? new(certificateFile, null, null, null, default) : null,
        };
        await using ApiHost host = await ApiHost.StartAsync(RecordedCluster.Node(), () => options, NullLoggerFactory.Instance, default, raft.Shared);
        using var client = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = { RemoteCertificateValidationCallback = (_, shown, _, _) => certificate.Equals(shown) },
        });

        List<string> responses = [];
        foreach (ApiRoute route in RouteTable.All)
        {
            foreach (string method in route.Methods)
            {
                using var request = new HttpRequestMessage(new(method), $"{(hasTls ? "https" : "http")}://127.0.0.1:{host.Port}{route.Path}");
                using HttpResponseMessage response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
                if (response.Content.Headers.ContentType?.MediaType != "text/event-stream") await response.Content.LoadIntoBufferAsync();
                responses.Add($"{method} {route.Path}: {(int)response.StatusCode} {response.Content.Headers.ContentType?.MediaType}");
            }
        }
        return responses;
    }
}
