using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Linux;
using Patroni.Raft.Raft;

namespace Patroni.Raft.Api.Hosting;

/// <summary>
/// Certificate, key and CAs of the HTTPS listener. Every new connection takes what is current, so that a reload drops none.
/// </summary>
internal sealed class Certificates
{
    /// <summary>Clients that insist on HTTP/1.0 (curl --http1.0) offer nothing else; without it there would be no common protocol.</summary>
    private static readonly SslApplicationProtocol Http10 = new("http/1.0");

    private volatile SslServerAuthenticationOptions current;

    /// <exception cref="ApiStartException">A file cannot be used.</exception>
    public Certificates(ApiTls tls) => current = Load(tls);

    /// <summary>How long the certificate in use is good.</summary>
    public CertificateTerm Term => CertificateTerm.Of(current.ServerCertificateContext!.TargetCertificate);

    /// <summary>What a new connection uses. A copy, because the host adds protocols to it.</summary>
    public SslServerAuthenticationOptions ForConnection()
    {
        SslServerAuthenticationOptions options = current;
        return new()
        {
            ServerCertificateContext = options.ServerCertificateContext,
            ClientCertificateRequired = options.ClientCertificateRequired,
            RemoteCertificateValidationCallback = options.RemoteCertificateValidationCallback,
            // SslStream looks at a client's certificate before IsTrusted does, and would fetch a missing issuer from where that says while a thread waits.
            CertificateChainPolicy = new() { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true },
            CipherSuitesPolicy = options.CipherSuitesPolicy,
            EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
            ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11, Http10],
        };
    }

    /// <summary>Reads the files again, or others; when one cannot be used the old ones stay.</summary>
    /// <exception cref="ApiStartException">A file cannot be used.</exception>
    public void Reload(ApiTls tls) => current = Load(tls);

    private static SslServerAuthenticationOptions Load(ApiTls tls)
    {
        SystemCertificates.Include();
        (X509Certificate2 certificate, X509Certificate2Collection chain) = LoadCertificate(tls);
        X509Certificate2Collection? authorities = LoadAuthorities(tls);
        return new()
        {
            ServerCertificateContext = SslStreamCertificateContext.Create(certificate, chain, offline: true),
            ClientCertificateRequired = tls.VerifyClient != ClientVerification.None,
            CipherSuitesPolicy = tls.Ciphers.IsEmpty || !OperatingSystem.IsLinux() ? null : new(tls.Ciphers),
            RemoteCertificateValidationCallback = tls.VerifyClient == ClientVerification.None
                ? null
                : (_, client, received, _) => client is null
                    ? tls.VerifyClient == ClientVerification.Optional
                    : IsTrusted(client, received?.ChainPolicy.ExtraStore, authorities!),
        };
    }

    private static (X509Certificate2 Certificate, X509Certificate2Collection Chain) LoadCertificate(ApiTls tls)
    {
        string keyFile = tls.KeyFile ?? tls.CertFile;
        try
        {
            string certificatePem = File.ReadAllText(tls.CertFile), keyPem = File.ReadAllText(keyFile);
            X509Certificate2 certificate = tls.KeyFilePassword is { } password && keyPem.Contains("ENCRYPTED", StringComparison.Ordinal)
                ? X509Certificate2.CreateFromEncryptedPem(certificatePem, keyPem, password)
                : X509Certificate2.CreateFromPem(certificatePem, keyPem);
            var chain = new X509Certificate2Collection();
            chain.ImportFromPem(certificatePem);
            return (certificate, chain);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw new ApiStartException(
                ApiStartFailure.CertificateUnusable, $"restapi.certfile {tls.CertFile} with key {keyFile} cannot be used: {ErrorText.Of(error)}", error);
        }
    }

    private static X509Certificate2Collection? LoadAuthorities(ApiTls tls)
    {
        // Without authorities of its own the system's would be asked, and whoever they certify could change the Raft group.
        if (tls.CaFile is not { Length: > 0 } file)
        {
            return tls.VerifyClient == ClientVerification.None ? null
                : throw new ApiStartException(ApiStartFailure.Configuration,
                    "restapi.verify_client: needs restapi.cafile. Set restapi.cafile to the CA that signs the client certificates.");
        }
        try
        {
            var authorities = new X509Certificate2Collection();
            authorities.ImportFromPemFile(file);
            if (authorities.Count > 0) return authorities;
            throw new ApiStartException(ApiStartFailure.CertificateUnusable, $"restapi.cafile {file} contains no certificate.");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new ApiStartException(ApiStartFailure.CertificateUnusable, $"restapi.cafile {file} cannot be used: {ErrorText.Of(error)}", error);
        }
    }

    private static bool IsTrusted(X509Certificate client, X509Certificate2Collection? shown, X509Certificate2Collection authorities)
    {
        using var chain = new X509Chain();
        chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        // No downloads of missing issuers in the middle of a handshake.
        chain.ChainPolicy.DisableCertificateDownloads = true;
        chain.ChainPolicy.ApplicationPolicy.Add(new Oid("1.3.6.1.5.5.7.3.2"));
        chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        chain.ChainPolicy.CustomTrustStore.AddRange(authorities);
        // What stands between the client's certificate and the authority comes with it.
        if (shown is not null) chain.ChainPolicy.ExtraStore.AddRange(shown);
        if (client is X509Certificate2 certificate) return chain.Build(certificate);
        using var copy = X509CertificateLoader.LoadCertificate(client.GetRawCertData());
        return chain.Build(copy);
    }
}
