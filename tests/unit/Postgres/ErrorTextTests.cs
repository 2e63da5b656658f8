using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Npgsql;
using Patroni.Raft.Agent.Instance;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Uses real exceptions where possible, so that a library update that changes their texts is noticed.</summary>
public sealed class ErrorTextTests
{
    [Fact]
    public void File_error_names_the_path_and_the_cause()
    {
        string missing = Path.Combine(Path.GetTempPath(), $"{Guid.NewGuid()}");
        Assert.Equal($"{missing}: No such file or directory", TextOf(() => File.ReadAllText(missing)));
        Assert.Equal($"{missing}/a: No such file or directory", TextOf(() => File.ReadAllText($"{missing}/a")));
        Assert.Equal("/a: No space left on device", ErrorText.Of(new IOException("No space left on device : '/a'")));
    }

    [Theory]
    [InlineData("GET / HTTP/1.1\r\n\r\n", "does not use TLS")]
    [InlineData("", "closed the connection")]
    public void Failed_tls_handshake_is_explained(string received, string cause)
    {
        using var tls = new SslStream(new MemoryStream(System.Text.Encoding.ASCII.GetBytes(received)));
        var options = new SslServerAuthenticationOptions { ServerCertificateSelectionCallback = static (_, _) => null! };
        Assert.Contains(cause, TextOf(() => tls.AuthenticateAsServer(options)));
    }

    [Fact]
    public void Invalid_certificate_is_explained() =>
        Assert.Contains("no valid PEM certificate", TextOf(static () => X509Certificate2.CreateFromPem("text")));

    [Fact]
    public void Library_wrappers_are_removed_and_own_texts_are_kept()
    {
        var unknown = new SocketException((int)SocketError.HostNotFound);
        Assert.Equal("the host name is unknown", ErrorText.Of(new HttpRequestException("An error occurred", unknown)));
        Assert.Equal("timed out", ErrorText.Of(new NpgsqlException("Exception while reading", new TimeoutException())));
        Assert.Equal("cannot move a to b", ErrorText.Of(new IOException("cannot move a to b", unknown)));
    }

    [Fact]
    public void Rejected_replica_names_its_upstream_and_quotes_postgresql()
    {
        string cause = ErrorText.Of(new PostgresException("no pg_hba.conf entry", "FATAL", "FATAL", "28000"));
        Assert.Equal("not streaming: node1 rejected the replication connection (FATAL: no pg_hba.conf entry)",
            StartingStandbyMonitor.Refused(cause, new("node1"))!.Message);
        Assert.DoesNotContain("rejected", StartingStandbyMonitor.Refused("SSL error", new("node1"))!.Message);
    }

    private static string TextOf(Action failing) => ErrorText.Of(Assert.ThrowsAny<Exception>(failing));
}
