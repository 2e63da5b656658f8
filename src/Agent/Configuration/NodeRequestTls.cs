using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>TLS of requests to nodes' REST APIs, from the <c>ctl</c> section.</summary>
public static class NodeRequestTls
{
    /// <summary>Options of a client.</summary>
    /// <param name="ctl">The section.</param>
    /// <param name="insecure">Do not verify servers.</param>
    /// <exception cref="IOException">A file cannot be read or used; the message names it.</exception>
    public static SslClientAuthenticationOptions Of(CtlSettings ctl, bool insecure)
    {
        var options = new SslClientAuthenticationOptions { CertificateChainPolicy = CertificateDownloads.OfflinePolicy() };
        bool verifiesOtherCas = !insecure && ctl is not { CaCert: null, Managed: not null };
        if (verifiesOtherCas || ctl.CertFile is not null) SystemCertificates.Include();
        string? reading = ctl.CertFile;
        try
        {
            if (ctl.CertFile is { } certificate)
            {
                string key = ctl.KeyFile ?? certificate;
                X509Certificate2 own = ctl.KeyFilePassword is { } password
                    ? X509Certificate2.CreateFromEncryptedPemFile(certificate, password, key)
                    : X509Certificate2.CreateFromPemFile(certificate, key);
                // With those between it and the authority, which the nodes need not have.
                var shown = new X509Certificate2Collection();
                shown.ImportFromPemFile(certificate);
                options.ClientCertificateContext = SslStreamCertificateContext.Create(own, shown, offline: true);
            }
            if (insecure)
            {
                options.RemoteCertificateValidationCallback = static (_, _, _, _) => true;
            }
            else if (ctl.CaCert is { } file)
            {
                reading = file;
                var roots = new X509Certificate2Collection();
                roots.ImportFromPemFile(file);
                options.CertificateChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
                options.CertificateChainPolicy.CustomTrustStore.AddRange(roots);
            }

            if (ctl.Managed is { } managed)
            {
                options.CertificateChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
                options.CertificateChainPolicy.CustomTrustStore.ImportFromPem(managed.Roots);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            string reason = e switch
            {
                FileNotFoundException { FileName: { } missing } => $"{missing} does not exist",
                IOException or UnauthorizedAccessException => $"{ErrorText.OfFileAccess(e)}; check ctl.certfile, ctl.keyfile and ctl.cacert",
                _ when reading != ctl.CertFile => "the file does not contain valid PEM certificates; check ctl.cacert",
                _ => "the files are not a PEM certificate and its key; check ctl.certfile, ctl.keyfile and ctl.keyfile_password",
            };
            throw new IOException($"the certificate {reading} of the ctl section cannot be read: {reason}", e);
        }
        return options;
    }
}
