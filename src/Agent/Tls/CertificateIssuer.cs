using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Agent.Tls;

/// <summary>Creates the CA of a cluster and the certificates of its nodes, with P-256 keys.</summary>
public static class CertificateIssuer
{
    private const int AuthorityYears = 20;
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";

    /// <summary>The extension privateKeyUsagePeriod of RFC 3280. Its start is the time of issue, which the period of validity does not tell.</summary>
    private const string KeyUsagePeriod = "2.5.29.16";

    private static readonly Asn1Tag PeriodStart = new(TagClass.ContextSpecific, 0);

    /// <summary>A new CA. Its name is unique, so that clients can tell two CAs in one file apart.</summary>
    public static TlsAuthority NewAuthority(DateTimeOffset now)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = Request($"patroni-raft CA {RandomNumberGenerator.GetHexString(16)}", key, isAuthority: true);
        using X509Certificate2 certificate = request.CreateSelfSigned(now - RenewalRules.Backdating, now.AddYears(AuthorityYears));
        return new(certificate.ExportCertificatePem() + "\n", key.ExportPkcs8PrivateKeyPem());
    }

    /// <summary>A server certificate and its new key in one PEM text, so that one rename replaces both.</summary>
    /// <exception cref="CryptographicException">The CA is damaged or has expired.</exception>
    public static string Issue(TlsAuthority authority, CertificateOrder order, DateTimeOffset now)
    {
        using X509Certificate2 issuer = X509Certificate2.CreateFromPem(authority.Certificate, authority.Key);
        using ECDsa issuerKey = issuer.GetECDsaPrivateKey()!, key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        DateTimeOffset begin = RenewalRules.BeginOf(FactsOf(issuer), now), end = RenewalRules.EndOf(order, FactsOf(issuer), now);
        if (end <= now) throw new CryptographicException("the CA has expired");

        SubjectAlternativeNameBuilder names = new();
        foreach (string name in order.Names)
        {
            // Before version 15, libpq looks for an IP address only among the DNS names.
            names.AddDnsName(name);
            if (IPAddress.TryParse(name, out IPAddress? address)) names.AddIpAddress(address);
        }

        CertificateRequest request = Request("patroni-raft node", key, isAuthority: false);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(ServerAuthentication)], critical: false));
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(issuer, true, false));
        request.CertificateExtensions.Add(IssuedAt(now));
        using X509Certificate2 certificate = request.Create(
            issuer.SubjectName, X509SignatureGenerator.CreateForECDsa(issuerKey), begin, end, RandomNumberGenerator.GetBytes(16));
        return $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}\n";
    }

    /// <summary>Reads a PEM certificate. Null if it is damaged, or if the given key does not belong to it.</summary>
    public static CertificateFacts? Read(string? pem, string? key)
    {
        try
        {
            using X509Certificate2 certificate = key is null ? X509Certificate2.CreateFromPem(pem) : X509Certificate2.CreateFromPem(pem, key);
            return FactsOf(certificate);
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException or AsnContentException)
        {
            return null;
        }
    }

    private static CertificateFacts FactsOf(X509Certificate2 certificate) => new(
        certificate.Issuer,
        [.. certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().SelectMany(static names => names.EnumerateDnsNames())],
        certificate.NotBefore.ToUniversalTime(), certificate.NotAfter.ToUniversalTime(), IssueTimeOf(certificate));

    private static X509Extension IssuedAt(DateTimeOffset time)
    {
        AsnWriter writer = new(AsnEncodingRules.DER);
        using (writer.PushSequence()) writer.WriteGeneralizedTime(time, omitFractionalSeconds: true, PeriodStart);
        return new(KeyUsagePeriod, writer.Encode(), critical: false);
    }

    /// <summary>A certificate without the extension begins a fixed time before its issue.</summary>
    private static DateTimeOffset IssueTimeOf(X509Certificate2 certificate) => certificate.Extensions[KeyUsagePeriod] is { } period
        ? new AsnReader(period.RawData, AsnEncodingRules.DER).ReadSequence().ReadGeneralizedTime(PeriodStart)
        : certificate.NotBefore.ToUniversalTime() + RenewalRules.Backdating;

    // Strict clients, such as Python 3.13, require the key usage and the key identifiers.
    private static CertificateRequest Request(string name, ECDsa key, bool isAuthority)
    {
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        X509KeyUsageFlags usage = isAuthority ? X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign : X509KeyUsageFlags.DigitalSignature;
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, isAuthority, 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(usage, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        return request;
    }
}
