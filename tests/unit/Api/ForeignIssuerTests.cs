using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>
/// A stranger's certificate may say where its issuer can be fetched. Whoever did that before refusing it would ask any address for anybody, with a thread that
/// waits for the answer.
/// </summary>
public sealed class ForeignIssuerTests : IDisposable
{
    private readonly DirectoryInfo directory = Directory.CreateTempSubdirectory("issuer-");
    private readonly Authority ours = new();

    public void Dispose()
    {
        ours.Dispose();
        directory.Delete(recursive: true);
    }

    [Fact]
    public async Task The_Raft_port_fetches_nothing_for_a_stranger()
    {
        (string certificate, string key, string authority) = WriteNode();
        using PeerTls node = PeerTls.Create(RaftSecurity.Certificates(certificate, key, authority))!;
        await RefuseStrangerAsync(node.AuthenticateServerAsync);
    }

    [Fact]
    public async Task The_REST_API_fetches_nothing_for_a_stranger()
    {
        (string certificate, string key, string authority) = WriteNode();
        var node = new Certificates(new(certificate, key, null, authority, ClientVerification.Required));
        await RefuseStrangerAsync(async (connection, cancellation) =>
        {
            var stream = new SslStream(connection);
            await stream.AuthenticateAsServerAsync(node.ForConnection(), cancellation);
            return stream;
        });
    }

    private static async Task RefuseStrangerAsync(Func<Stream, CancellationToken, Task<SslStream>> serve)
    {
        using var elsewhere = new TcpListener(IPAddress.Loopback, 0);
        elsewhere.Start();
        using var theirs = new Authority();
        using X509Certificate2 shown = theirs.Issue("stranger", isServer: false, issuerAt: $"http://{elsewhere.LocalEndpoint}/issuer.crt");
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var caller = new TcpClient();
        await caller.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using TcpClient accepted = await listener.AcceptTcpClientAsync();
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        Task<SslStream> serving = serve(accepted.GetStream(), limit.Token);
        await using var stranger = new SslStream(caller.GetStream());
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = "node",
            ClientCertificateContext = SslStreamCertificateContext.Create(shown, null, offline: true),
            RemoteCertificateValidationCallback = static (_, _, _, _) => true,
        };
        // Whether the stranger hears of the refusal already here depends on the version of TLS.
        _ = await Record.ExceptionAsync(() => stranger.AuthenticateAsClientAsync(options, limit.Token));
        await Assert.ThrowsAsync<AuthenticationException>(() => serving);
        Assert.False(elsewhere.Pending(), "the issuer was asked for");
    }

    private (string Certificate, string Key, string Authority) WriteNode()
    {
        using X509Certificate2 node = ours.Issue("node", isServer: true);
        return (Write("node.crt", node.ExportCertificatePem()), Write("node.key", node.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem()),
            Write("ca.crt", ours.Certificate.ExportCertificatePem()));
    }

    private string Write(string name, string text)
    {
        string file = Path.Combine(directory.FullName, name);
        File.WriteAllText(file, text);
        return file;
    }
}
