using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Raft.Security;

/// <summary>TLS 1.3 between nodes, both sides authenticated.</summary>
internal sealed class PeerTls : IDisposable
{
    /// <summary>The server name (SNI) with which a client asks for the key of the server's second password.</summary>
    private const string SecondPasswordName = "second-password.patroni-raft.invalid";

    private readonly RaftSecurity.CertificateFiles? files;

    /// <summary>One entry for certificate files, or one for each password.</summary>
    private volatile Credentials[] all;

    private PeerTls(Credentials[] first, string setting, RaftSecurity.CertificateFiles? files)
    {
        all = first;
        this.files = files;
        Setting = setting;
    }

    /// <summary>What all nodes must have alike to trust each other.</summary>
    public string Setting { get; }

    /// <summary>
    /// Whether this node's certificate is of the authority by which it judges others: if not, those who have the same one refuse it. Null with a
    /// password, where there is no authority: whom this node trusts has the same key, and trusts it too.
    /// </summary>
    public bool? IsOfOwnAuthority => all[0].IsOfOwnAuthority?.Invoke();

    /// <summary>
    /// How long the others let this node in: the term of its certificate, or of one above it that ends sooner. Null with a password, which does not end.
    /// </summary>
    public CertificateTerm? Term => all[0].Term;

    /// <summary>
    /// How many handshakes a client may need: each of its passwords against the server's first password, and then against the second. Two nodes therefore
    /// connect if they have any password in common.
    /// </summary>
    public int Pairings => files is null ? 2 * all.Length : 1;

    /// <summary>This node's certificate with its private key, followed by the intermediate certificates.</summary>
    public X509Certificate2[] OwnChain
    {
        get
        {
            var shown = all[0].Shown;
            return [shown.TargetCertificate, .. shown.IntermediateCertificates];
        }
    }

    /// <exception cref="RaftStartException">Files that cannot be read, or do not belong together.</exception>
    public static PeerTls? Create(RaftSecurity security) => security switch
    {
        RaftSecurity.SharedPassword password => new PeerTls(FromPasswords(password), "raft.password", null),
        RaftSecurity.CertificateFiles files => new PeerTls([Read(files)], "raft.tls.cafile", files),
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
        all = [read];
    }

    /// <summary>Uses other passwords for connections that are made from now on.</summary>
    public void Use(RaftSecurity.SharedPassword passwords) => all = FromPasswords(passwords);

    /// <summary>Whether a handshake would accept the first certificate. The others are intermediate certificates.</summary>
    public bool Trusts(IReadOnlyList<X509Certificate2> shown)
    {
        using var received = new X509Chain();
        received.ChainPolicy.ExtraStore.AddRange(shown.ToArray());
        return all[0].Validate(this, shown[0], received, SslPolicyErrors.None);
    }

    public Task<SslStream> AuthenticateServerAsync(Stream inner, CancellationToken cancellation)
        => AuthenticateAsync(new SslStream(inner), stream => stream.AuthenticateAsServerAsync(
            (_, hello, _, _) => ValueTask.FromResult(ServerOptions(hello.ServerName == SecondPasswordName ? all[^1] : all[0])), null, cancellation));

    /// <param name="inner">The connection.</param>
    /// <param name="host">The name of the peer.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <param name="pairing">Which password each side shows, from 0 to <see cref="Pairings"/> - 1.</param>
    public Task<SslStream> AuthenticateClientAsync(Stream inner, string host, CancellationToken cancellation, int pairing = 0)
    {
        var known = all;
        var own = known[pairing % known.Length];
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = pairing < known.Length ? host : SecondPasswordName,
            ClientCertificateContext = own.Shown,
            RemoteCertificateValidationCallback = own.Validate,
            CertificateChainPolicy = CreateFirstLook(),
            EnabledSslProtocols = SslProtocols.Tls13,
            AllowTlsResume = false,
        };
        return AuthenticateAsync(new SslStream(inner), stream => stream.AuthenticateAsClientAsync(options, cancellation));
    }

    public void Dispose()
    {
        foreach (var credentials in all)
        {
            credentials.Shown.TargetCertificate.Dispose();
        }
    }

    private SslServerAuthenticationOptions ServerOptions(Credentials own) => new()
    {
        ServerCertificateContext = own.Shown,
        ClientCertificateRequired = true,
        // The client finds a mismatch itself and tries the next pairing. Refusing it here too would only log a warning.
        RemoteCertificateValidationCallback = (sender, remote, chain, errors) => all.Any(known => known.Validate(sender, remote, chain, errors)),
        CertificateChainPolicy = CreateFirstLook(),
        EnabledSslProtocols = SslProtocols.Tls13,
        AllowTlsResume = false,
    };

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

    private static Credentials[] FromPasswords(RaftSecurity.SharedPassword passwords) => [.. DerivedSecrets.Of(passwords).Select(FromPassword)];

    /// <summary>Whoever knows the password has this very key: the public key is pinned, names and dates mean nothing.</summary>
    private static Credentials FromPassword(DerivedSecrets secrets)
    {
        using var key = secrets.CreateKeyPair();
        var request = new CertificateRequest("CN=patroni-raft", key, HashAlgorithmName.SHA256);
        var certificate = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, new DateTimeOffset(2200, 1, 1, 0, 0, 0, TimeSpan.Zero));
        var pinned = key.ExportSubjectPublicKeyInfo();
        return new Credentials(
            SslStreamCertificateContext.Create(certificate, null, offline: true),
            (_, remote, _, _) => remote is X509Certificate2 presented
                && CryptographicOperations.FixedTimeEquals(presented.PublicKey.ExportSubjectPublicKeyInfo(), pinned),
            null,
            null);
    }

    private static Credentials Read(RaftSecurity.CertificateFiles files)
    {
        SystemCertificates.Include();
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
