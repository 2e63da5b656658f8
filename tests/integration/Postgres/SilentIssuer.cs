using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A certificate authority whose certificates have an issuer URL that accepts connections and never answers.</summary>
internal sealed class SilentIssuer : IDisposable
{
    private static readonly HashAlgorithmName Hash = HashAlgorithmName.SHA256;
    private readonly string directory = Directory.CreateTempSubdirectory("issuer-").FullName;
    private readonly TcpListener listener = new(IPAddress.Loopback, 0);
    private readonly X509Certificate2 root;

    public SilentIssuer()
    {
        listener.Start();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={Path.GetFileName(directory)}", key, Hash);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        root = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        Root = Write("root.crt", root.ExportCertificatePem());
    }

    public string Root { get; }

    public bool WasContacted => listener.Pending();

    public (string Certificate, string Key) Issue(string dnsName, byte serial)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=member", key, Hash);
        SubjectAlternativeNameBuilder names = new();
        names.AddDnsName(dnsName);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509AuthorityInformationAccessExtension(null, [$"http://{listener.LocalEndpoint}/root.crt"]));
        using X509Certificate2 issued = request.Create(root, root.NotBefore, root.NotAfter, [serial]);
        return (Write($"{serial}.crt", issued.ExportCertificatePem()), Write($"{serial}.key", key.ExportPkcs8PrivateKeyPem()));
    }

    /// <summary>Writes a revocation list with one entry.</summary>
    public string Revoke(byte serial)
    {
        CertificateRevocationListBuilder list = new();
        list.AddEntry(new[] { serial });
        return Write($"{serial}.crl", PemEncoding.WriteString("X509 CRL", list.Build(root, 1, root.NotAfter, Hash, thisUpdate: root.NotBefore)));
    }

    public void Dispose()
    {
        listener.Dispose();
        root.Dispose();
        Directory.Delete(directory, true);
    }

    private string Write(string name, string text)
    {
        string path = Path.Combine(directory, name);
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return path;
    }
}
