using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Patroni.Raft.Raft.Security;

/// <summary>TLS 1.3 between nodes, both sides authenticated.</summary>
internal sealed class PeerTls : IDisposable
{
    private readonly RaftSecurity.CertificateFiles? files;
    private volatile Credentials current;

    private PeerTls(Credentials first, string setting, RaftSecurity.CertificateFiles? files)
    {
        current = first;
        this.files = files;
        Setting = setting;
    }

    /// <summary>What all nodes must have alike to trust each other.</summary>
    public string Setting { get; }

    /// <summary>
    /// Whether this node's certificate is of the authority by which it judges others: if not, those who have the same one refuse it. Null with a
    /// password, where there is no authority: whom this node trusts has the same key, and trusts it too.
    /// </summary>
    public bool? IsOfOwnAuthority => current.IsOfOwnAuthority?.Invoke();

    /// <summary>
    /// How long the others let this node in: the term of its certificate, or of one above it that ends sooner. Null with a password, which does not end.
    /// </summary>
    public CertificateTerm? Term => current.Term;

    /// <exception cref="RaftStartException">Files that cannot be read, or do not belong together.</exception>
    public static PeerTls? Create(RaftSecurity security) => security switch
    {
        RaftSecurity.SharedPassword password => FromPassword(password),
        RaftSecurity.CertificateFiles files => new PeerTls(Read(files), "raft.tls.cafile", files),
        _ => null,
    };

    /// <summary>
    /// Takes what the certificate files hold now, for connections that are made from now on. Those that stand need none; but a certificate that has ended
    /// lets no new one come about, and when enough of them are lost the group has no quorum.
    /// </summary>
    /// <exception cref="RaftStartException">They cannot be used, or the others would refuse this node with them; what was read before stays.</exception>
    public void Reload()
    {
        if (files is null)
        {
            return;
        }

        var read = Read(files);
        // A node may have begun with such a one: where each knows the certificates of the others only, they trust it all the same.
        if (IsOfOwnAuthority is true && read.IsOfOwnAuthority?.Invoke() is false)
        {
            throw new RaftStartException(
                RaftStartFailure.Configuration,
                $"raft.tls: certificate {files.CertificateFile} cannot be verified with the CA in {files.CaFile}, so the "
                    + "other nodes would reject it; correct raft.tls.certfile or raft.tls.cafile");
        }

        // Whoever shakes hands at this moment does so with the one before: it is left to the finalizer.
        current = read;
    }

    public Task<SslStream> AuthenticateServerAsync(Stream inner, CancellationToken cancellation)
    {
        var own = current;
        var options = new SslServerAuthenticationOptions
        {
            ServerCertificateContext = own.Shown,
            ClientCertificateRequired = true,
            RemoteCertificateValidationCallback = own.Validate,
            CertificateChainPolicy = CreateFirstLook(),
            EnabledSslProtocols = SslProtocols.Tls13,
            AllowTlsResume = false,
        };
        return AuthenticateAsync(new SslStream(inner), stream => stream.AuthenticateAsServerAsync(options, cancellation));
    }

    public Task<SslStream> AuthenticateClientAsync(Stream inner, string host, CancellationToken cancellation)
    {
        var own = current;
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = host,
            ClientCertificateContext = own.Shown,
            RemoteCertificateValidationCallback = own.Validate,
            CertificateChainPolicy = CreateFirstLook(),
            EnabledSslProtocols = SslProtocols.Tls13,
            AllowTlsResume = false,
        };
        return AuthenticateAsync(new SslStream(inner), stream => stream.AuthenticateAsClientAsync(options, cancellation));
    }

    public void Dispose() => current.Shown.TargetCertificate.Dispose();

    /// <summary>What a failed handshake holds outside of .NET's memory is given back at once: strangers can make thousands fail.</summary>
    private static async Task<SslStream> AuthenticateAsync(SslStream stream, Func<SslStream, Task> authenticate)
    {
        try
        {
            await authenticate(stream);
            return stream;
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// SslStream looks at a certificate before it asks <see cref="Credentials.Validate"/>. By itself it would fetch a missing issuer from the address that the
    /// certificate names, and keep a thread waiting for it: a stranger could take all threads of a node. One for each handshake, which writes into it.
    /// </summary>
    private static X509ChainPolicy CreateFirstLook() => new() { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true };

    /// <summary>Whoever knows the password has this very key: the public key is pinned, names and dates mean nothing.</summary>
    private static PeerTls FromPassword(RaftSecurity.SharedPassword password)
    {
        using var key = DerivedSecrets.Of(password).CreateKeyPair();
        var request = new CertificateRequest("CN=patroni-raft", key, HashAlgorithmName.SHA256);
        var certificate = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, new DateTimeOffset(2200, 1, 1, 0, 0, 0, TimeSpan.Zero));
        var pinned = key.ExportSubjectPublicKeyInfo();
        return new PeerTls(
            new Credentials(
                SslStreamCertificateContext.Create(certificate, null, offline: true),
                (_, remote, _, _) => remote is X509Certificate2 presented
                    && CryptographicOperations.FixedTimeEquals(presented.PublicKey.ExportSubjectPublicKeyInfo(), pinned),
                null,
                null),
            "raft.password",
            null);
    }

    private static Credentials Read(RaftSecurity.CertificateFiles files)
    {
        try
        {
            var certificate = X509Certificate2.CreateFromPemFile(files.CertificateFile, files.KeyFile);
            // With those between it and the authority, which the others need not have.
            var shown = new X509Certificate2Collection();
            shown.ImportFromPemFile(files.CertificateFile);
            var authorities = new X509Certificate2Collection();
            authorities.ImportFromPemFile(files.CaFile);
            return new Credentials(
                SslStreamCertificateContext.Create(certificate, shown, offline: true),
                (_, remote, received, _) => remote is X509Certificate2 presented && IsSignedBy(presented, Known(received), authorities),
                // One that has only expired is of the right authority.
                () => IsSignedBy(certificate, shown, authorities, X509VerificationFlags.IgnoreNotTimeValid),
                TermOf(certificate, shown, authorities));
        }
        catch (Exception e) when (e is CryptographicException or IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new RaftStartException(
                RaftStartFailure.Configuration,
                $"raft.tls: certificate {files.CertificateFile}, key {files.KeyFile} or CA file {files.CaFile} cannot be "
                    + $"used: {ErrorText.Of(e)}",
                e);
        }
    }

    /// <summary>Membership is what the authority vouches for; host names are not compared, because members are reached by address.</summary>
    private static bool IsSignedBy(
        X509Certificate2 presented, IEnumerable<X509Certificate2> shown, X509Certificate2Collection authorities,
        X509VerificationFlags ignored = X509VerificationFlags.NoFlag)
    {
        using var chain = ChainTo(authorities, shown, ignored);
        return chain.Build(presented);
    }

    /// <summary>That of the first in the chain which must be renewed: with an authority that has ended nobody is trusted any more.</summary>
    private static CertificateTerm TermOf(X509Certificate2 own, X509Certificate2Collection shown, X509Certificate2Collection authorities)
    {
        using var chain = ChainTo(authorities, shown, X509VerificationFlags.IgnoreNotTimeValid);
        chain.Build(own);
        return chain.ChainElements.Select(static element => element.Certificate).Append(own).Select(CertificateTerm.Of).MinBy(static term => term.Due);
    }

    /// <summary>What the other side sent, and what this machine found to go with it.</summary>
    private static IEnumerable<X509Certificate2> Known(X509Chain? received) =>
        received is null ? [] : received.ChainPolicy.ExtraStore.Concat(received.ChainElements.Select(static element => element.Certificate));

    private static X509Chain ChainTo(X509Certificate2Collection authorities, IEnumerable<X509Certificate2> shown, X509VerificationFlags ignored)
    {
        var chain = new X509Chain();
        chain.ChainPolicy.VerificationFlags = ignored;
        chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        chain.ChainPolicy.CustomTrustStore.AddRange(authorities);
        chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        // Neither a start nor a handshake waits for an address that a certificate names.
        chain.ChainPolicy.DisableCertificateDownloads = true;
        foreach (var certificate in shown)
        {
            chain.ChainPolicy.ExtraStore.Add(certificate);
        }

        return chain;
    }

    /// <summary>What this node shows, and whom it lets in.</summary>
    private sealed record Credentials(
        SslStreamCertificateContext Shown, RemoteCertificateValidationCallback Validate, Func<bool>? IsOfOwnAuthority, CertificateTerm? Term);
}
