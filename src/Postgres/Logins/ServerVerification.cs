using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Npgsql;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>Verifies a server's certificate as libpq does: against local files, which are read at every login.</summary>
internal sealed class ServerVerification(SslMode mode, IReadOnlyDictionary<string, string> libpq)
{
    /// <summary>Whether the options, the environment or the home directory give the login a client certificate.</summary>
    public bool HasClientCertificate => (Option("sslcert") ?? DefaultFile("postgresql.crt")) is not null;

    /// <summary>Sets up one handshake.</summary>
    public void Configure(SslClientAuthenticationOptions handshake)
    {
        X509ChainPolicy policy = handshake.CertificateChainPolicy = CertificateDownloads.OfflinePolicy();
        string? root = Option("sslrootcert") ?? DefaultFile("root.crt");
        // With a root certificate file, require means verify-ca.
        if (mode < SslMode.Require || (mode == SslMode.Require && root != "system" && !File.Exists(root))) return;
        if (!ManagedCertificate.IsBeside(root)) SystemCertificates.Include();
        if (root is not (null or "system"))
        {
            policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            if (root.EndsWith(".pfx", StringComparison.OrdinalIgnoreCase))
                policy.CustomTrustStore.Add(X509CertificateLoader.LoadPkcs12FromFile(root, null));
            else policy.CustomTrustStore.ImportFromPemFile(root);
            policy.ExtraStore.AddRange(policy.CustomTrustStore);
        }
        handshake.RemoteCertificateValidationCallback = (_, _, chain, errors) =>
            Problem(chain, errors, handshake.TargetHost, root ?? "system") is { } problem
                ? throw new AuthenticationException($"the server certificate {problem}")
                : true;
    }

    private string? Problem(X509Chain? chain, SslPolicyErrors errors, string? host, string root)
    {
        if (chain is null) return "is missing";
        if ((errors & ~SslPolicyErrors.RemoteCertificateNameMismatch) != 0)
        {
            string causes = string.Join(", ", chain.ChainStatus.Select(static status => status.StatusInformation.Trim()));
            return $"cannot be verified with sslrootcert {root} ({causes}); replace the certificate or correct sslrootcert";
        }
        X509Certificate2[] certificates = [.. chain.ChainElements.Select(static element => element.Certificate)];
        // libpq also accepts an IP address that is written as a DNS name.
        if (mode == SslMode.VerifyFull && errors != SslPolicyErrors.None
            && !certificates[0].Extensions.OfType<X509SubjectAlternativeNameExtension>()
                .SelectMany(static names => names.EnumerateDnsNames()).Contains(host, StringComparer.OrdinalIgnoreCase))
            return $"does not match host name {host}; add the name to the certificate or use sslmode verify-ca";
        return RevocationFiles().FirstOrDefault(file => RevocationList.RevokesAny(file, certificates)) is { } list
            ? $"or its issuer is revoked by {list}; replace the certificate"
            : null;
    }

    private IEnumerable<string> RevocationFiles()
    {
        string? directory = Option("sslcrldir"), file = Option("sslcrl") ?? (directory is null ? DefaultFile("root.crl") : null);
        // OpenSSL reads only the names that "openssl rehash" creates.
        string[] hashed = Directory.Exists(directory) ? Directory.GetFiles(directory, "????????.r*") : [];
        return file is null ? hashed : hashed.Prepend(file);
    }

    private string? Option(string name) =>
        (libpq.GetValueOrDefault(name) ?? Environment.GetEnvironmentVariable($"PG{name.ToUpperInvariant()}")) is { Length: > 0 } value
            ? value
            : null;

    private static string? DefaultFile(string name) =>
        Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".postgresql", name) is var path && File.Exists(path)
            ? path
            : null;
}
